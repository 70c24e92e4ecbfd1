"""Configuration of the service: settings, config file and operators."""
