"""What-if forecasts: scenario, forecast, job queue and rendering."""
