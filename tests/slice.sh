#!/bin/sh
# Prints every SLICE-th line of its input (default: every line), beginning at OFFSET modulo SLICE.
# tests/conftest.py picks pytest's tests by the same rule.
exec awk -v every="${SLICE:-1}" -v offset="${OFFSET:-0}" '(NR - 1) % every == offset % every'
