"""_promises.py - what the devices of _devices.py are owed after one fault, by their own records.

Each check yields (kind, device, text) for each violation. Two things are allowed from the start of
a partition until SETTLE_S after its end, and never in a freeze or an upgrade: a login can get a new
session, and a node can miss a subscription that was confirmed across the cut."""

import math

from _devices import POOL_TOPIC

SETTLE_S = 10
WILL_GRACE_S = 15  # the default of sessions.will_grace


def is_unlearned(fault, subscription, message):
    return (fault.separates(subscription.node, message.node) and
            fault.began <= subscription.confirmed and message.sent < fault.settled)


def is_covered(subscription, message):
    """A client that got a new session is still owed what was acknowledged until then."""
    return (subscription.topic == message.topic and not subscription.is_waived and
            subscription.confirmed < message.sent and message.acknowledged < subscription.doubted)


def deliveries(run):
    """Yields (device, message, is_owed) for each message that a confirmed subscription covers."""
    for device in run.devices:
        for message in run.messages:
            covering = [each for each in device.subscriptions if is_covered(each, message)]
            if covering:
                yield device, message, not all(is_unlearned(run.fault, each, message)
                                               for each in covering)


def may_have_taken(device):
    """Returns whether the device's session may have ended with messages of the shared group."""
    return any(each.topic == POOL_TOPIC and each.doubted < math.inf
               for each in device.subscriptions)


def lost_messages(run):
    pooled = {name for device in run.devices for name in device.received}
    for device, message, is_owed in deliveries(run):
        is_late = message.sent >= run.fault.settled
        if not is_owed or message.name in device.received:
            continue
        if message.topic == POOL_TOPIC and (message.name in pooled or not is_late and any(
                may_have_taken(each) for each in run.devices)):
            continue
        yield ("silent subscription" if is_late else "lost message", device,
               f"{message.name} on {message.topic}, published at {message.node.node_name} at "
               f"{run.clock(message.sent)}")


def unwanted_messages(run):
    for device in run.devices:
        cleaned = max((each.began for each in device.logins
                       if each.is_clean and each.confirmed < math.inf), default=0)
        for message in run.messages:
            received = device.received.get(message.name, 0)
            text = f"{message.name} on {message.topic} at {run.clock(received)}"
            if received >= run.fault.settled and message.acknowledged < cleaned < received:
                yield "message of an ended session", device, text
            elif received and message.sent >= run.fault.settled and not any(
                    each.topic == message.topic and each.requested < received and
                    message.sent < each.ended for each in device.subscriptions):
                yield "ended subscription delivers", device, text


def wrong_sessions(run):
    for device in run.devices:
        may_exist = False  # a login that was not answered may have opened a session
        is_revived = False  # it has resumed an ended session, which must then be reported as new
        for login in device.logins:
            text = f"at {login.node.node_name} at {run.clock(login.began)}"
            is_apart = run.fault.pairs and run.fault.began < login.confirmed and \
                login.began < run.fault.settled
            if login.confirmed == math.inf:
                may_exist = True
                continue
            if login.is_present and not login.had_session and not may_exist and not is_apart:
                yield "ended session returns", device, text
            if login.had_session and not (login.is_present or login.may_have_expired or is_apart or
                                          is_revived):
                yield "lost session", device, text
            is_revived = login.is_present and (is_revived or not login.had_session)
            may_exist = False


def wrong_wills(run):
    """Wills can be wrong in a partition. In a freeze, the one device that is lost has a will."""
    if run.fault.frozen is None:
        return
    for device in run.devices:
        for number, login in enumerate(device.logins):
            seen = run.witness.received.get(f"{device.name} {number}")
            is_back = any(each.confirmed < run.fault.began + WILL_GRACE_S
                          for each in device.logins[number + 1:])
            is_open = login is device.logins[-1] and device.is_connected()
            is_in_grace = seen and login.node is run.fault.frozen and \
                seen < run.fault.began + WILL_GRACE_S - 0.1
            has_left = login.has_left and login.node is not run.fault.frozen
            if seen and (is_back or is_open or is_in_grace or has_left):
                yield "false will", device, f"of its login at {run.clock(login.began)}, " \
                    f"at {run.clock(seen)}"
    if f"{run.casualty.name} 0" not in run.witness.received:
        yield "missing will", run.casualty, "it was lost in the freeze"


def violations(run):
    return [*lost_messages(run), *unwanted_messages(run), *wrong_sessions(run), *wrong_wills(run)]
