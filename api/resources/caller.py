"""Tells clients who they are, so that they can offer what their token allows."""

from falcon import Request, Response

from ..access import caller_of
from ..formats.json_responses import answer
from ..schemas import CallerView
from ..table import Resource


class CallerResource(Resource):
    """/whoami"""

    gives = {"GET": CallerView}

    def on_get(self, req: Request, resp: Response) -> None:
        """The name and the rights of the token of this request."""
        caller = caller_of(req.env)
        answer(resp, CallerView(name=caller.name, rights=["admin"] if caller.is_owner else sorted(caller.rights)))
