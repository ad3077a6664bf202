#!/usr/bin/python3 -B
"""Puts the files of the dashboard into the binary: writes a C++ file that has them, plain and compressed (server/api/dashboard/dashboard_files.h).

    embed.py OUTPUT FILE ...      called by server/api/CMakeLists.txt
"""
import gzip
import hashlib
import os
import sys

TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8", ".svg": "image/svg+xml",
         ".yaml": "application/yaml"}
ESCAPES = [f"\\{byte:03o}" if byte < 32 or byte > 126 or chr(byte) in '"\\?' else chr(byte) for byte in range(256)]
LINE = 4000  # bytes of a literal; the compiler joins them


def literal(data):
    return "\n".join('"' + "".join(ESCAPES[byte] for byte in data[at:at + LINE]) + '"' for at in range(0, len(data), LINE))


def main(output, paths):
    entries = []
    for path in sorted(paths, key=os.path.basename):
        with open(path, "rb") as file:
            plain = file.read()
        packed = gzip.compress(plain, 9, mtime=0)
        name, tag = os.path.basename(path), hashlib.sha256(plain).hexdigest()[:16]
        entries.append(f'{{"{name}", "{TYPES[os.path.splitext(name)[1]]}", "W/\\"{tag}\\"",\n'
                       f"std::string_view(\n{literal(plain)}, {len(plain)}),\nstd::string_view(\n{literal(packed)}, {len(packed)})}}")
    with open(output, "w", encoding="ascii") as file:
        file.write("// Made by scripts/embed.py from server/dashboard/.\n"
                   "#include \"server/api/dashboard/dashboard_files.h\"\n\nnamespace http {\nnamespace {\n\n"
                   "constexpr DashboardFile kFiles[] = {\n" + ",\n".join(entries) +
                   "};\n\n}  // namespace\n\nstd::span<const DashboardFile> dashboard_files() { return kFiles; }\n\n}  // namespace http\n")


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
