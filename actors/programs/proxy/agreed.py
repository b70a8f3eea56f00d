"""What the proxy and the server that controls it both have to know. The server does not load the rest of the proxy."""

VERSION = 5
UNDERSTOOD = (3, 4, VERSION)
"""Versions of the protocol in `control.py`. A program replaces a proxy with any other one, and clients are refused
meanwhile. Since version 4, web programs learn the client's address."""
ENCRYPTS = 5
"""The first version that encrypts what it forwards to other hosts."""
REVISION = 2
"""Rises when the proxy learns something that the server relies on. An earlier one is replaced while its ports stay
open. Since revision 1, it counts requests by path, and since revision 2, it can use AES-SIV."""
SOURCES = "127.82.89."
"""What the addresses of the groups in `sticky.py` begin with. On Linux, every program can use them."""
GROUPS = 128
SLOW_S = 0.5
"""An HTTP request whose answer has not begun after this time counts as waiting."""
OVERDUE_S = 10.0
"""After this time, it counts as unanswered."""
