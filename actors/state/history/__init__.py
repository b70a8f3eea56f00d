"""What has happened in a cluster: how events enter its history, and how they are found."""
