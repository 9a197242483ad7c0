"""The actions on the service and the size of a node, with their checks."""
