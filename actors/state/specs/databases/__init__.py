"""Recognises database servers: their images, commands and files, and what their backups need."""
