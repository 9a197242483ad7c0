"""The promises, tested on copies of the world. It imports nothing of the console."""
