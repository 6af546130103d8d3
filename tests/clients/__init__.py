"""Third-party clients, servers and a browser against a site."""
