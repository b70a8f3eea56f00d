"""The firewall rules that protect the ports of remote engines, and keep the containers of a trial inside."""
