"""Replaces the secrets in text that other programs wrote; docs/operations.md lists what counts as one.

Mask a text before it is cut, or split into lines: a value is recognised by the name in front of it.
"""

from advisor.sources.text.masking.documents import mask_file, mask_json, mask_result
from advisor.sources.text.masking.plain_text import mask_lines, mask_secrets

__all__ = ["mask_file", "mask_json", "mask_lines", "mask_result", "mask_secrets"]
