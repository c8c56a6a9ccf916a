"""Keys and certificates for the services of a lab, in PEM."""

from pathlib import Path

from labs.harness.processes import run


def new_certificate(name: str, *options: object) -> str:
    """A new key, and its certificate unless `-out` names a file. `options` are those of `openssl req`."""
    return run(
        "openssl", "req", "-x509", "-noenc", "-newkey", "rsa:2048", "-subj", f"/CN={name}", "-keyout", "-", *options
    )


def certify(folder: Path, *names: str) -> Path:
    """Returns a file with a key and a certificate for these names. Their authority is in ca.pem beside it."""
    authority = folder / "ca.pem"
    authority_key = folder / "ca.key"
    authority_key.write_text(new_certificate("authority", "-addext", "keyUsage=keyCertSign", "-out", authority))
    issuer = ["-CA", authority, "-CAkey", authority_key]
    alternatives = ",".join(f"DNS:{name}" for name in names)
    extensions = ["-addext", f"subjectAltName={alternatives}", "-addext", "basicConstraints=CA:FALSE"]
    both = folder / "both.pem"
    both.write_text(new_certificate(names[0], *issuer, *extensions))
    return both
