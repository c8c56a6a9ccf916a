"""A Linphone that calls and a baresip that answers. Both play a file in place of a microphone."""

import time
import wave

from labs.harness.softphones import Baresip, Linphone


class TalkingBaresip(Baresip):
    account_options = ";answermode=auto"

    def launch(self, *words: object) -> None:
        with wave.open(str(self.folder / "voice.wav"), "wb") as voice:
            voice.setparams((1, 2, 8000, 0, "NONE", ""))
            voice.writeframes(bytes(range(160)) * 100 * 60)
        with open(self.folder / "config", "a") as config:
            config.write(
                f"audio_source aufile,{self.folder}/voice.wav\naudio_player aubridge,ear\nrtp_ports 30000-31000\n"
                "module aufile.so\nmodule aubridge.so\nmodule srtp.so\n"
            )
        accounts = self.folder / "accounts"
        accounts.write_text(f"{accounts.read_text().strip()}{self.account_options}\n")
        super().launch(*words)


class EncryptingBaresip(TalkingBaresip):
    account_options = ";answermode=auto;mediaenc=srtp"


class TalkingLinphone(Linphone):
    # The daemon cannot play a file in place of a microphone.
    program = "linphonec"
    encryption = "none"

    def launch(self, *_: object) -> None:
        config = self.folder / "linphonerc"
        config.write_text(config.read_text().replace("[sip]", f"[sip]\nmedia_encryption={self.encryption}"))
        super().launch("-c", config)

    def order(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()
        # It treats everything that it gets in one read as one command.
        time.sleep(0.5)


class EncryptingLinphone(TalkingLinphone):
    encryption = "srtp"
