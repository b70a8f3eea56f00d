"""Problems of replicas that run, or run again."""
