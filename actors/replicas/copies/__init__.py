"""The pools of an engine: their rounds, and the fence."""
