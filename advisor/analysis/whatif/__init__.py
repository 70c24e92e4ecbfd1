"""What-if forecasts: scenario, forecast, job queue, sizing and rendering."""
