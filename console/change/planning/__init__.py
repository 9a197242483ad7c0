"""Makes, predicts, stores and reverses plans."""
