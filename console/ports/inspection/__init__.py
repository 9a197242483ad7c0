"""What is read only on request: raw answers, logs and SSH connections."""
