"""Writes each script in the Markdown files to a folder, for tsc: doc_scripts.py FOLDER FILE..."""

import re
import sys
import textwrap
from pathlib import Path

BLOCK = re.compile(r"^( *)```(js|ts|javascript|typescript|yaml)\n(.*?)^\1```", re.MULTILINE | re.DOTALL)
INLINE = re.compile(r"^([ -]*)script: \|\n((?:\1 .*\n|\n)+)", re.MULTILINE)

folder = Path(sys.argv[1])
for page in map(Path, sys.argv[2:]):
    text = page.read_text()
    for block in BLOCK.finditer(text):
        language = block[2]
        scripts = [found[2] for found in INLINE.finditer(block[3])] if language == "yaml" else [block[3]]
        line = text.count("\n", 0, block.start()) + 1
        for index, script in enumerate(scripts):
            name = f"{'-'.join(page.parts)}-{line}-{index}.{'js' if language.startswith('j') else 'ts'}"
            (folder / name).write_text(textwrap.dedent(script) + "export {};\n")
if not any(folder.glob("README.md-*")):
    sys.exit("no script was found in README.md")
