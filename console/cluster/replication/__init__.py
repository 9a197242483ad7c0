"""What the members can do: reach each other, elect a Primary, acknowledge writes and catch up."""
