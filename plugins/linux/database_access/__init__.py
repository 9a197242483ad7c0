"""How an application server reaches MongoDB: its connection string, and its paths to the members."""
