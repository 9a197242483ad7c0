"""Follows what the hosts know, from one load balancer or its files to the whole cluster."""
