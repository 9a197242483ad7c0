"""The syntax of the configurations of nginx and Apache."""
