"""The screen with the request path and the failure domains."""
