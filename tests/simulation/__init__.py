"""The real console on a simulated site, judged by what its clients get; see docs/development/simulation.md."""
