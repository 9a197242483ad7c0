"""The actions, with the checks and steps of their plans. The other packages of `change` plan, run and record them."""
