"""HTTP clients and servers, with limits and back-off."""
