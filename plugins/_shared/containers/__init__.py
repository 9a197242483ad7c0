"""The command line that docker and podman share."""
