"""Managed DNS records: what they should contain, and how providers are reached. `frontdoor/dns/` drives this.

`addresses`, `plans`, `providers` and `verdicts` are pure. `live`, `packages` and `octodns_program` block.
"""
