"""Where clients go: to which load balancer, and from there to which servers."""
