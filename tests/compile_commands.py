#!/usr/bin/python3
"""Turns the output of `make --dry-run` into a compilation database for clangd and other tools."""
import json
import os
import sys

commands = {line.split()[-1]: line.strip() for line in sys.stdin if " -c -o " in line}
if not commands:
    sys.exit("compile_commands.py: make printed no compiler commands; run `make` to see why")
json.dump([{"directory": os.getcwd(), "file": file, "command": command} for file, command in sorted(commands.items())],
          sys.stdout, indent=1)
