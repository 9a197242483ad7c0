"""The actions on the replica set, with their checks."""
