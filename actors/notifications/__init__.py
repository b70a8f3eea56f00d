"""Sends notifications to people: to webhooks, chats and mailboxes.

# General layout:
#   notifier.py   the actor that does this, and what it needs
#   program.py    runs delivery.py, and ends it if it takes too long
#   delivery.py   a program that sends a single message: to webhooks itself, to all other URLs through apprise
#
# The texts are in problems/told.py.
"""
