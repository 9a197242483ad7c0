"""What changed between snapshots, and the timeline of these changes."""
