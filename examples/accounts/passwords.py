"""passwords.py - creates Argon2id hashes, and verifies those of weft and mosquitto."""

import base64
import hashlib
import hmac
import re
import secrets

import argon2

BYTES_MAX = 4096  # a node passes no longer password to a handler
SLOW = argon2.PasswordHasher(time_cost=2, memory_cost=65536, parallelism=1, hash_len=32)
FAST = argon2.PasswordHasher(time_cost=1, memory_cost=8, parallelism=1, hash_len=32)
FORMAT = re.compile(r"\$(?:6|7\$(?P<rounds>[1-9][0-9]{0,8})"
                    r"|argon2id\$v=19\$m=(?P<kib>[1-9][0-9]{0,8}),t=(?P<passes>[1-9][0-9]?),p=1)"
                    r"\$(?P<salt>[A-Za-z0-9+/]{11,88})=*\$(?P<digest>[A-Za-z0-9+/]{22,88})=*")


def generate() -> tuple[str, str]:
    """Returns a password and its hash, which can be fast because nobody can guess 128 bits."""
    password = secrets.token_hex(16)
    return password, FAST.hash(password)


def hash_chosen(password: bytes) -> str:
    if not any(password) or len(password) > BYTES_MAX:
        raise ValueError(f"a password must have 1 to {BYTES_MAX} bytes; or use --generate")
    return str(SLOW.hash(password))


class Hash:
    def __init__(self, text: str) -> None:
        """Raises ValueError, which never quotes the text, unless a node would accept this hash."""
        parts = FORMAT.fullmatch(text)
        if parts is None:
            raise ValueError("expected a complete $6$, $7$ or $argon2id$ (p=1) hash; "
                             "`mosquitto_passwd -U FILE` hashes plain passwords")
        self.text = text
        self.rounds, self.kib, passes = (int(parts[key] or 0)
                                         for key in ("rounds", "kib", "passes"))
        # These are the sizes that weft and mosquitto write, so most truncated lines are noticed.
        sizes = (22, 43, 86) if self.kib else (86,)
        if len(parts["digest"]) not in sizes or len(parts["salt"]) % 4 == 1 or 0 < self.kib < 8:
            raise ValueError("the hash is damaged")
        if self.rounds > 2_000_000 or self.kib > 262_144 or passes > 10:
            raise ValueError("the hash is too expensive to verify")
        self.salt, self.digest = (base64.b64decode(parts[key] + "==") for key in ("salt", "digest"))
        self.is_slow = max(self.rounds, self.kib * passes) > 1000  # about a millisecond

    def matches(self, password: bytes) -> bool:
        if not any(password):  # PBKDF2 cannot distinguish zero bytes from an empty password
            return False
        if self.kib:
            try:
                return bool(SLOW.verify(self.text, password))  # with the costs in the text
            except argon2.exceptions.VerifyMismatchError:
                return False
        digest = (hashlib.pbkdf2_hmac("sha512", password, self.salt, self.rounds) if self.rounds
                  else hashlib.sha512(password + self.salt).digest())
        return hmac.compare_digest(digest, self.digest)
