"""Runs a program under an allowlist of system calls, as systemd does for SystemCallFilter.

Arguments: the allowed system calls, separated by spaces, and then the program with its arguments
"""

import ctypes
import errno
import os
import sys

ALLOW = 0x7FFF0000
FAIL_WITH = 0x00050000

seccomp = ctypes.CDLL("libseccomp.so.2")
seccomp.seccomp_init.restype = ctypes.c_void_p
rules = ctypes.c_void_p(seccomp.seccomp_init(FAIL_WITH | errno.EPERM))
for name in sys.argv[1].split():
    # This fails for the calls of other architectures, which systemd skips too.
    seccomp.seccomp_rule_add(rules, ALLOW, seccomp.seccomp_syscall_resolve_name(name.encode()), 0)

if seccomp.seccomp_load(rules) != 0:
    sys.exit("cannot load the filter")

os.execvp(sys.argv[2], sys.argv[2:])
