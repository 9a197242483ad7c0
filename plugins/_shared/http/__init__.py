"""HTTP for health checks and APIs."""
