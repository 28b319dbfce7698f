"""How a request reaches the console, and who its user is."""

import gate_logins
import gate_open
import gate_port
import gate_proxy
import gate_tls


def run(t, browser):
    gate_port.run(t)
    gate_open.run(t)
    gate_logins.run(t, browser)
    gate_tls.run(t)
    gate_proxy.run(t, browser)
