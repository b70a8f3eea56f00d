"""Gets the images that a deployment has built to the cluster."""
