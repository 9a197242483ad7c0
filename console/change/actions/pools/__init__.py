"""The actions on the pools of the load balancers, with their checks."""
