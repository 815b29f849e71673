"""Certificates made by openssl, and JKS stores written without Java."""
import hashlib
import ssl
import struct
import subprocess

JKS_KEY_ALGORITHM = bytes.fromhex("300e060a2b060104012a021101010500")


def openssl(*options):
    return subprocess.run(["openssl", *map(str, options)], check=True, capture_output=True).stdout


class Identity:
    """A key and its certificate. Without an issuer it is self-signed."""

    def __init__(self, directory, name, issuer=None, *, rsa=None, digest="sha256", subject=None, extensions=()):
        self.key, self.crt = directory / (name + ".key"), directory / (name + ".crt")
        self.chain = [self, *(issuer.chain if issuer else [])]
        kind = ["rsa:%d" % rsa] if rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        openssl("req", "-x509", "-newkey", *kind, "-nodes", "-" + digest, "-utf8", "-subj", subject or "/CN=" + name,
                *(word for extension in extensions for word in ("-addext", extension)),
                *(["-CA", issuer.crt, "-CAkey", issuer.key] if issuer else []), "-keyout", self.key, "-out", self.crt)
        self.der = ssl.PEM_cert_to_DER_cert(self.crt.read_text())
        self.pem = directory / (name + ".pem")
        self.pem.write_text(self.key.read_text() + "".join(one.crt.read_text() for one in self.chain))


def der(tag, content):
    size = len(content)
    length = bytes([size]) if size < 128 else bytes([0x81, size]) if size < 256 else struct.pack(">BH", 0x82, size)
    return bytes([tag]) + length + content


def encrypt_key(identity, password):
    plain = openssl("pkcs8", "-topk8", "-nocrypt", "-in", identity.key, "-outform", "DER")
    secret, salt = password.encode("utf-16-be"), bytes(range(20))
    stream, block = b"", salt
    while len(stream) < len(plain):
        block = hashlib.sha1(secret + block).digest()
        stream += block
    sealed = salt + bytes(a ^ b for a, b in zip(plain, stream[:len(plain)], strict=True)) + hashlib.sha1(secret + plain).digest()
    return der(0x30, JKS_KEY_ALGORITHM + der(4, sealed))


def jks(password, keys=(), trusted=(), key_password=None, version=2):
    """The bytes of a store with a certificate entry for each of `trusted`, then a key entry for each of `keys`."""
    def text(value):
        return struct.pack(">H", len(value)) + value.encode()

    def blob(value):
        return struct.pack(">I", len(value)) + value

    def certificate(identity):
        return (text("X.509") if version == 2 else b"") + blob(identity.der)

    def head(tag, identity):
        return struct.pack(">I", tag) + text(identity.key.stem) + bytes(8)

    body = struct.pack(">III", 0xfeedfeed, version, len(keys) + len(trusted))
    for one in trusted:
        body += head(2, one) + certificate(one)
    for one in keys:
        body += head(1, one) + blob(encrypt_key(one, key_password or password)) + struct.pack(">I", len(one.chain))
        body += b"".join(map(certificate, one.chain))
    return body + hashlib.sha1(password.encode("utf-16-be") + b"Mighty Aphrodite" + body).digest()


def pkcs12(marked=(), unmarked=()):
    """The bytes of an unencrypted store of certificates. Those in `marked` have Java's attribute trustedKeyUsage."""
    def typed(oid, content, rest=b""):
        return der(0x30, der(6, bytes.fromhex("2a864886f70d01" + oid)) + der(0xa0, content) + rest)

    def data(items):
        return typed("0701", der(4, der(0x30, items)))

    any_usage = der(0x31, der(6, bytes.fromhex("551d2500")))
    mark = der(0x31, der(0x30, der(6, bytes.fromhex("6086480186f966adca7b0101")) + any_usage))
    bags = b"".join(typed("0c0a0103", typed("091601", der(4, identity.der)), mark if identity in marked else b"")
                    for identity in (*unmarked, *marked))
    return der(0x30, der(2, b"\3") + data(data(bags)))
