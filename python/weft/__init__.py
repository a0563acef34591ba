"""weft - clients for a weft cluster: Client for asyncio, and SyncClient for other programs."""

from .client import Client
from .control import Matching, Target
from .emit_fields import Will
from .errors import Closed, Error, Fail, Overloaded, Reject
from .events import MemberHappened, SessionHappened
from .grants import GrantRecord, GrantsPage, GrantsResult, StaleGrant
from .hooks import Call, Next
from .inbox import Subscription
from .logins import Decision, Login, Missing
from .messages import Rule
from .numbers import (VERSION, Code, Ended, MemberEvent, MemberState, Policy, Reason, SessionEvent,
                      SessionState, Type)
from .options import Opened, Options, Withdrawn
from .records import (CounterRow, HandlerRow, LogRow, MemberRow, NodeAnswer, Previous, Result,
                      RoomRow, SessionRow, StatusRow, TopicRow, VerdictRow, Version)
from .requests import Part, Parts, Request, Response
from .room_users import RoomEvent, User
from .rooms import Room
from .streams import Stream
from .sync import SyncClient, SyncRoom
from .sync_iterators import SyncIterator, SyncStream
from .updates import Update
from .values import Json, Value
from .wire import SessionId

__version__ = VERSION
__all__ = [
    "Call", "Client", "Closed", "Code", "CounterRow", "Decision", "Ended", "Error", "Fail",
    "GrantRecord", "GrantsPage", "GrantsResult", "HandlerRow", "Json", "LogRow", "Login",
    "Matching", "MemberEvent", "MemberHappened", "MemberRow", "MemberState", "Missing", "Next",
    "NodeAnswer", "Opened", "Options", "Overloaded", "Part", "Parts", "Policy", "Previous",
    "Reason", "Reject", "Request", "Response", "Result", "Room", "RoomEvent", "RoomRow", "Rule",
    "SessionEvent", "SessionHappened", "SessionId", "SessionRow", "SessionState", "StaleGrant",
    "StatusRow", "Stream", "Subscription", "SyncClient", "SyncIterator", "SyncRoom", "SyncStream",
    "Target", "TopicRow", "Type", "Update", "User", "Value", "VerdictRow", "Version", "Will",
    "Withdrawn",
]
