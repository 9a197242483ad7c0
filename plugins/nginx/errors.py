"""Tells a configuration that nginx rejects from a command that could not run."""

import re

from console import api
from plugins._shared.host.configuration_check import NGINX_ERROR_PATTERN, OWN_FAILURE_PATTERN, find_error
from plugins._shared.host.output import describe_failure

FILE_FIX = "correct or restore the file"
KEY_MISMATCH_PATTERN = re.compile(r'SSL_CTX_use_PrivateKey\w*\("(/.*)"\) failed .*key values mismatch')
OPENSSL_ERRORS_PATTERN = re.compile(r"\w+\(\) failed \(SSL: error:\w+:[^:]*:[^:]*:([^:)]+?)(?: error:|[:)]).*")
"""The errors of OpenSSL, each with a number, a library, a function and a reason. The first reason is the cause."""
INLINE_KEY_PATTERN = re.compile(r'(?<="data:).*')


def describe_error(result: api.Completed) -> str:
    """Return the error of nginx in short. OpenSSL names the reason late, where a narrow screen would cut it off."""
    error = find_error(result, NGINX_ERROR_PATTERN) or describe_failure(result)
    if mismatch := KEY_MISMATCH_PATTERN.search(error):
        return f"the key does not fit the certificate: {mismatch[1]}"
    return INLINE_KEY_PATTERN.sub('…"', OPENSSL_ERRORS_PATTERN.sub(r"\1", error))


def explain_failed_dump(command: str, result: api.Completed) -> str:
    """Why `nginx -T` has failed; if nginx has rejected a file, with the code for that."""
    error = describe_error(result)
    if not find_error(result, NGINX_ERROR_PATTERN) or OWN_FAILURE_PATTERN.search(error):
        return f"{command} failed: {error}"
    return api.Reason(f"nginx would not start again: {error}", api.ReasonCode.CONFIGURATION, fix=FILE_FIX)
