"""What differs between Linux, macOS and Windows. docs/platforms.md says what works where."""
