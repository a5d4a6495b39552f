"""The hash that an app sends in place of a key that a node would refuse. All SDKs must compute the same one."""

import hashlib
import re
from typing import Any

_KEY_BYTES_MAX = 128
_CONTROL_CHARACTER = re.compile("[\x00-\x1f\x7f]")


def short_key(key: Any, bytes_max: int = _KEY_BYTES_MAX) -> Any:
    """The hash of a key that is too long or has a control character. Any other value is returned as it is."""
    if not isinstance(key, str) or "${{" in key:  # the node must read a template
        return key
    encoded = key.encode(errors="surrogatepass")
    is_valid = len(encoded) <= bytes_max and not _CONTROL_CHARACTER.search(key)
    return key if is_valid else hashlib.sha256(encoded).hexdigest()
