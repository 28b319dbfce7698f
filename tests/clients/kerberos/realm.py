"""A Kerberos realm on 127.0.0.1. Its KDC, its keys and its tickets are in a folder of their own, and no name server is asked for it."""

import os
import socket
import subprocess

from broker import CACHE, free_port
from suite import TIMEOUT_SECONDS, command, wait_until

REALM = "RINGLOG.TEST"
INSTALLED = CACHE / "kerberos"  # missing if the system has the programs

CLIENTS = """[libdefaults]
  default_realm = {realm}
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  rdns = false
  udp_preference_limit = 1
[realms]
  {realm} = {{
    kdc = 127.0.0.1:{port}
  }}
[domain_realm]
  localhost = {realm}
"""
KDC = """[kdcdefaults]
  kdc_listen = 127.0.0.1:{port}
  kdc_tcp_listen = 127.0.0.1:{port}
[realms]
  {realm} = {{
    database_name = {home}/principals
    key_stash_file = {home}/stash
  }}
[logging]
  kdc = FILE:{home}/kdc.log
"""


class Realm:
    """While it runs, programs that this process starts belong to the realm."""

    def __init__(self, home):
        self.home, self.port = home, free_port()
        self.configuration = home / "krb5.conf"

    def __enter__(self):
        self.home.mkdir(parents=True)
        for name, text in [("krb5.conf", CLIENTS), ("kdc.conf", KDC)]:
            (self.home / name).write_text(text.format(realm=REALM, port=self.port, home=self.home))
        os.environ |= {"KRB5_CONFIG": str(self.configuration), "KRB5_KDC_PROFILE": str(self.home / "kdc.conf"),
                       "KRB5CCNAME": f"FILE:{self.home}/tickets", "KRB5RCACHENAME": f"file2:{self.home}/replays",
                       "PATH": os.pathsep.join([os.environ["PATH"], f"{INSTALLED}/bin", f"{INSTALLED}/sbin", "/usr/sbin"])}
        if (INSTALLED / "lib/sasl2").exists():
            os.environ["SASL_PATH"] = str(INSTALLED / "lib/sasl2")
        command(["kdb5_util", "create", "-s", "-P", "master"])
        self.process = subprocess.Popen(["krb5kdc", "-n"], stdin=subprocess.DEVNULL, stdout=open(self.home / "output.txt", "wb"),
                                        stderr=subprocess.STDOUT)
        wait_until(self.answers, "the KDC")
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait(TIMEOUT_SECONDS)

    def answers(self):
        assert self.process.poll() is None, (self.home / "output.txt").read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def keytab(self, name, *principals):
        """Creates the principals, or gives them new keys. Returns the file with the keys."""
        file = self.home / f"{name}.keytab"
        known = command(["kadmin.local", "listprincs"])[1].split()
        for principal in principals:
            if f"{principal}@{REALM}" not in known:
                command(["kadmin.local", "addprinc", "-randkey", principal])
            command(["kadmin.local", "ktadd", "-k", file, principal])
        return file
