"""`topic export` and `import`: a mesh's topics and rules, copied to another mesh."""

import json
import os

from _mesh import check, run_tests

TOPICS = [
    ("bin", "aGk=", "--type", "binary", "--policy", "always"),
    ("big", '{"n":12345678901234567890, "list":[1.0,"a\\"},b"]}', "--type", "json"),
    ("empty", ""),
    ("price", "4.20", "--type", "double"),
    ("text", 'two "lines"\nand ü'),
]


def write(mesh, name, data):
    path = os.path.join(mesh.folder, name)
    with open(path, "wb") as file:
        file.write(data)
    return path


def two_meshes(mesh):
    a = mesh.start("a")
    b = mesh.start("b", "--cluster", "other")
    mesh.wait_ready(a, b)
    return a, b


def a_copy_equals_its_original(mesh):
    a, b = two_meshes(mesh)
    for words in TOPICS:
        mesh.ctl(a, "topic", "set", *words)
    mesh.ctl(a, "topic", "keep", "chat/**", "--last", "5", "--age", "1d", "--authors")
    mesh.ctl(a, "topic", "keep", "none/**", "--last", "0")
    first = mesh.ctl(a, "topic", "export")[0]
    check(len(first.splitlines()) == len(TOPICS) + 2, f"all topics and rules: {first}")
    check("12345678901234567890" in first and "[1.0," in first, "numbers stay as they were set")
    path = write(mesh, "copy", first.encode())
    done = mesh.json(b, "topic", "import", path)
    check(done == {"set": len(TOPICS) + 2, "kept": 0, "refused": 0}, f"all are set: {done}")
    check(mesh.ctl(b, "topic", "export")[0] == first, "the copy has the same lines")
    mesh.ctl(b, "topic", "set", "price", "5")
    done = mesh.json(b, "topic", "import", path, "--if-absent")
    check(done["kept"] == len(TOPICS) + 2, f"what exists stays: {done}")
    check(mesh.ctl(b, "topic", "get", "price")[0] == "5\n", "also with a newer value")
    part = mesh.ctl(a, "topic", "export", "price")[0]
    check(json.loads(part)["value"] == 4.2, f"a part: {part}")
    mesh.ctl(a, "topic", "export", "nothing/**", code=3)


def an_export_names_what_it_omits_and_is_accepted_by_its_cluster(mesh):
    a = mesh.start("a", "--set", f"shared.file={mesh.folder}/shared")
    mesh.wait_ready(a)
    mesh.ctl(a, "config", "set", "#+ keep chat/** last=5 age=1d authors")
    mesh.ctl(a, "topic", "publish", "chat/1", "hello")
    mesh.ctl(a, "topic", "set", "price", "4")
    for selector in (["chat/1"], []):
        export, notes = mesh.ctl(a, "topic", "export", *selector, code=None)
        check("omits message histories" in notes and "weftd --backup" in notes, notes)
    done = mesh.json(a, "topic", "import", write(mesh, "same", export.encode()))
    check(done == {"set": 1, "kept": 1, "refused": 0}, f"the shared rule is kept: {done}")
    other = write(mesh, "other", export.replace('"last":5', '"last":6').encode())
    check("change it there" in mesh.ctl(a, "topic", "import", other, code=4)[1], "it differs")


def values_keep_their_expiry_time(mesh):
    a, b = two_meshes(mesh)
    mesh.ctl(a, "topic", "set", "offer", "4", "--ttl", "1h")
    export = mesh.ctl(a, "topic", "export")[0]
    export += '{"path":"past","type":"string","value":"x","expires_ms":1}\n'
    notes = mesh.ctl(b, "topic", "import", write(mesh, "copy", export.encode()))[1]
    check("skipped 1 topics that have expired" in notes, notes)
    rows = mesh.json(b, "topic", "ls")["topics"]
    check([row["path"] for row in rows] == ["offer"] and 1e6 < rows[0]["ttl_ms"] < 4e6, f"{rows}")


def files_are_read_however_people_save_them(mesh):
    _, b = two_meshes(mesh)
    lines = '{"path":"ü","type":"int64","value":"7"}\n\n{"path":"x","type":"string","value":"y"}\n'
    for i, data in enumerate((lines.encode("utf-16"), ("\ufeff" + lines).encode(),
                              lines.replace("\n", "\r\n").encode(), lines.rstrip().encode())):
        done = mesh.json(b, "topic", "import", write(mesh, f"f{i}", data))
        check(done == {"set": 2, "kept": 0, "refused": 0}, f"{data[:20]}: {done}")
    mesh.ctl(b, "topic", "import", write(mesh, "empty", b""), code=3)


def a_bad_line_is_named_and_the_others_are_set(mesh):
    _, b = two_meshes(mesh)
    mesh.ctl(b, "topic", "set", "price", "4", "--type", "double")
    path = write(mesh, "f", b"""no json
{"path":"a"}
{"path":"b","type":"int64","value":1.5}
{"path":"price","type":"string","value":"x"}
{"path":"//","type":"string","value":"x"}
{"type":"string","value":"x"}
{"selector":"chat/**","last":"5"}
{"path":"n\xfc","type":"string","value":"x"}
{"path":"good","type":"int64","value":7}
""")
    out, said = mesh.ctl(b, "-o", "json", "topic", "import", path, code=4)
    check(json.loads(out) == {"set": 1, "kept": 0, "refused": 8}, out)
    for number in range(1, 9):
        check(f"{path}:{number}: " in said, f"line {number} is named: {said}")
    check(mesh.ctl(b, "topic", "get", "good")[0] == "7\n", "the good one is set")
    out, said = mesh.ctl(b, "-o", "json", "topic", "import", path, "--dry-run", code=4)
    check(json.loads(out) == {"dry_run": True, "set": 3, "kept": 0, "refused": 6}, out)


if __name__ == "__main__":
    run_tests([a_copy_equals_its_original, files_are_read_however_people_save_them,
               a_bad_line_is_named_and_the_others_are_set, values_keep_their_expiry_time,
               an_export_names_what_it_omits_and_is_accepted_by_its_cluster])
