"""The widgets and text styles that the screens share."""
