"""Output to the terminal: driver, frame buffer and filters."""
