"""What Kafka 4.4 has added goes from Cairn to it and back: configs, subnet ACLs, and records for a dead-letter topic."""
import json
import os
import subprocess

import pytest
from cluster import CAIRN, GUARD_S, wait_for
from exporting import config_of, export_all, target_of
from identity_provider import Key, claims, jwks
from jvm import FLAGS, class_path
from oauth_tools import INVALID, error_of, message, validator_settings
from only_long import ONLY_LONG
from test_export_44 import CONFIGS, FILE, SUBNETS, add_subnets, carried, fill
from test_record_size import INVALID_RECORD, error_of as produce_error
from test_share_dlq import ENABLED
from transcript import RECORD

pytestmark = [ONLY_LONG, pytest.mark.skipif(RECORD, reason="needs no referee")]
