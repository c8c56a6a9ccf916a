"""The control: a plain machine beside the servers. What it suffers too is not Palisade's fault."""

import contextlib
import socket
import threading

from labs.harness import sip
from labs.harness.namespaces import inside
from labs.harness.switch import Switch

ADDRESS = "10.77.0.253"


class Control(contextlib.ExitStack):
    """Answers each SIP request with 200."""

    def __init__(self, switch: Switch) -> None:
        super().__init__()
        self.address = ADDRESS
        self.machine = switch.plug("control", ADDRESS)
        with inside(self.machine.pid):
            self.wire = self.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.wire.bind((ADDRESS, 5060))
        self.wire.settimeout(0.2)
        self.is_over = threading.Event()
        thread = threading.Thread(target=self.answer, daemon=True)
        thread.start()
        self.callback(thread.join)
        self.callback(self.is_over.set)

    def answer(self) -> None:
        while not self.is_over.is_set():
            with contextlib.suppress(OSError):
                request, sender = self.wire.recvfrom(4096)
                self.wire.sendto(bytes(sip.response("200 OK", sip.Received(request).fields)), sender)
