"""_users.py - users files with Argon2id hashes of a chosen cost."""

import ctypes
import ctypes.util
import os

from _mqtt import settings

SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))
SODIUM.sodium_init()
PERMISSIONS = 'permissions={"admin": ["*"], "device": ["read:**", "update:**", "modify:**"]}'


def hash_of(password, kib=8, passes=2):
    text = ctypes.create_string_buffer(128)
    assert SODIUM.crypto_pwhash_str(text, password.encode(), ctypes.c_uint64(len(password)),
                                    ctypes.c_uint64(passes), ctypes.c_size_t(kib * 1024)) == 0
    return text.value.decode()


def write_users(mesh, hashes):
    """Writes these devices and the operator root. Returns the options of their nodes."""
    lines = [f"{name} {text} device\n" for name, text in hashes.items()]
    for name, text in (("users", "".join(lines) + f"root {ROOT_HASH} admin\n"), ("root", "root")):
        with open(os.open(f"{mesh.folder}/{name}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600),
                  "w") as file:
            file.write(text)
    return settings("auth.chain=users,anonymous", f"auth.users_file={mesh.folder}/users",
                    "auth.anonymous_roles=admin", PERMISSIONS)


def as_root(mesh):
    return "--user", "root", "--password-file", f"{mesh.folder}/root"


ROOT_HASH = hash_of("root")
