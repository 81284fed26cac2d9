"""Reads secrets as nodes do. The patterns mirror the Go package protocol/input, and a test compares the results."""

import codecs
import re
import warnings

from ._errors import InvalidArgument

MIN_SECRET_BYTES = 16
COMMENT = re.compile(r"#|(//+|;+|--)(\s|$)|[-=*_~/ ]+$", re.ASCII)
EDGES = re.compile(r"^(?:[^\S\x1c-\x1f]|[\ufeff\u200b])+|(?:[^\S\x1c-\x1f]|[\ufeff\u200b])+$")
OTHER_KEY = (
    r'-----(BEGIN|END)|(ssh-(rsa|dss|ed25519)|ecdsa-sha2-\S+) AAAA|---- BEGIN SSH2|"kty"\s*:\s*"(?!oct)|^https://'
    r'|"sha256:|(?m:^(whpk_|pk_(test|live)_|we_[A-Za-z0-9]{24}$))'
)
KEY_PREFIX = r"(?i)^(?:(?:whsec|whsk|whpk|[spr]k)_)+(?:(?:test|live)_)?"  # what providers put before the random part
SAMPLE_KEY = r"^[xX0_=-]*$|\.{3}|…|\*{3}|•{3}|^(?i:your.*(?:secret|key))"  # what documentation shows in its place
QUOTES = "\"'\u201c\u201d\u2018\u2019\u201e"

# Random secrets have the same punctuation as placeholders, so most forms count only around a name that a person chose.
UPPER_NAME = r"[A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+|[A-Z0-9]*(?:SECRET|PASSWORD|TOKEN)[A-Z0-9]*"
NAME = (
    rf"(?:{UPPER_NAME}|[A-Z_]{{3,}}\d{{0,4}}|[a-z]+(?:[_.-][a-z]+)+"
    r"|(?i:[\w.-]*(?:secret|password|token)[\w.-]*|[a-z_]*key))"
)
PHRASE = rf" *(?:{NAME}|[A-Za-z][A-Za-z_ .-]+|[\w.-]+(?: [\w.-]+)+) *"
WHOLE_PLACEHOLDER = (
    # Shells, template engines and build tools.
    rf"\\*\$+{NAME}|\\+\$[{{(].+[)}}]|(?i:\$env:)\w+|`.+`|(?:\$+|[#%@])\{{.+\}}#?|\$+\(.+\)|\$\[.+\]"
    r"|\{[{%].+[%}]\}|<[%?].+[%?]>|%env\(.+\)%|%\(\w+\)s"
    rf"|%+{PHRASE}%+|!{NAME}!|@+{NAME}@+|__\w+__|#+{NAME}#+"
    # Documentation, code and secret managers.
    rf"|<+{PHRASE}>+|\{{{PHRASE}\}}|\[+{PHRASE}\]+|\(+{PHRASE}\)+"
    r"""|[\w.:$]{3,}[(\[] *['"][\w./-]+['"].*"""
    rf"|(?i:[\w.:]*env\w*)[(\[]{NAME}[)\]]|(?:process\.|import\.meta\.)?env[.:]{NAME}.*"
    r"|(?:op|vault|ref\+\w+|sm|ssm|secretref)://.+|vault:\w+/.+|arn:aws:.+|ENC\[.+\]|@Microsoft\.KeyVault\(.+\)"
    # What a sample, a program without a value or a redacted output has instead of a secret.
    r"|(?i:x{5,}|\*{3,}|\[object object\]|replace[-_ ]with[-_ ][a-z_ -]+|your[-_ ][\w -]*(?:secret|key|token|password)"
    r"|(?:please)?[-_ ]?(?:change|replace)[-_ ]?(?:me|this|it)"
    r"(?:[-_ ]?(?:please|now|\d{1,3}|in[-_ ]prod(?:uction)?))?!*"
    r"|#*[a-z_ -]*(?:secret|key|token|password)[-_ ](?:goes[-_ ])?here)"
)
INNER_PLACEHOLDER = (
    rf"""\$[({{] *{NAME}(?:[-:?][^}}]*)? *[)}}]|\{{\{{[- ]*[.$]?{NAME}[\w .|"'-]*\}}\}}|%(?:{UPPER_NAME})%|<%=.+%>"""
)
# Instructions to the reader in a secret that was copied from a tutorial or a template.
SAMPLE_WORDING = (
    r"^(?:please[-_]?)?(?:change|replace)[-_]?(?:me|this|with)(?:[-_\d]|$)|[-_](?:change|replace)[-_]?(?:me|this)$"
    r"|^your[-_](?:[a-z\d]+[-_])*(?:secret|key|token|password)(?:[-_]|$)"
    r"|(?:change|replace|use)(?:[-_ ]?(?:me|this|it))?[-_ ]in[-_ ]prod|at[-_ ]least[-_ ]\d+[-_ ](?:char|bit|byte)"
)
# What says where a secret is. A person may also choose it as the secret.
LOCATION = (
    rf"{UPPER_NAME}|@?(?:(?:file:/*|~|\.\.?|/(?:run|etc|var|opt|srv|mnt|tmp|usr|home|root|app|secrets?|Users))/[\w./-]+"
    r"|(?:/[a-z\d_.-]+){2,}|[A-Za-z]:\\[\w\\ .-]+|[\w./-]+\.(?:key|pem|txt))"
)


def is_placeholder(secret: str) -> bool:
    """Whether a secret, or what follows a prefix such as whsec_, has text that should have been replaced."""
    bare = _undecorated(secret)
    random = re.sub(KEY_PREFIX, "", bare)
    if random != bare and (re.search(SAMPLE_KEY, random) or is_placeholder(random)):
        return True
    return bool(re.fullmatch(WHOLE_PLACEHOLDER, bare, re.ASCII) or re.search(INNER_PLACEHOLDER, secret, re.ASCII))


def signing_key(file: object) -> bytes:
    """Returns the first secret of a text file. A binary file is one secret."""
    if isinstance(file, str):
        key = _first_secret(file)
    elif isinstance(file, bytes | bytearray | memoryview):
        text = _decode(bytes(file))
        key = bytes(file) if text is None else _first_secret(text)
    else:
        raise InvalidArgument(f"secret must be a secret or the contents of the key file, not {type(file).__name__}")
    if len(key) < MIN_SECRET_BYTES:
        raise InvalidArgument(
            f'secret has {len(key)} bytes, but needs at least {MIN_SECRET_BYTES}; generate one with "pushctl keygen"'
        )
    return key


def _first_secret(text: str) -> bytes:
    lines = _lines(text)
    if len(lines) != 1 or not re.match(r"#+[^#\s]", lines[0]):  # a file's only line may be a secret that starts with #
        lines = [line for line in lines if not COMMENT.match(line)]
    secret = lines[0] if lines else ""
    if re.search(OTHER_KEY, "\n".join(lines)):
        raise InvalidArgument("secret is a PEM file, a public key or a file of API keys; pass the HS256 secret")
    if re.search("[\0\ufffd\ud800-\udfff]", secret):
        raise InvalidArgument("the key file is not UTF-8; read it as bytes")
    if is_placeholder(secret):
        raise InvalidArgument("secret is a placeholder, or a variable that only nodes expand; pass the secret itself")
    if re.fullmatch(LOCATION, secret, re.ASCII):
        warnings.warn("secret seems to name a file or a variable, but is used as it is", stacklevel=4)
    elif _undecorated(secret) != secret:
        warnings.warn("secret seems to have quotes, a name or a comment; the whole line is the secret", stacklevel=4)
    elif re.search(SAMPLE_WORDING, re.sub(KEY_PREFIX, "", secret), re.ASCII | re.IGNORECASE):
        warnings.warn("secret seems to be a published sample, which anybody could guess", stacklevel=4)
    return secret.encode()


def _undecorated(text: str) -> str:
    """Removes what people copy along with a value: a name, a trailing comment and quotes."""
    value = re.sub(rf"^(?:export +)?{NAME} *(?:= *|: +)", "", text, flags=re.ASCII)
    text = re.sub(r"\s+#.*$", "", value if value.strip("=") else text)  # base64 ends in =
    return text.strip(QUOTES) if text[:1] in QUOTES and text[-1:] in QUOTES else text


def _lines(text: str) -> list[str]:
    return [line for untrimmed in re.split(r"[\r\n]", text) if (line := EDGES.sub("", untrimmed))]


def _decode(raw: bytes) -> str | None:
    """Returns the text of a file in UTF-8 or UTF-16, or None if it is binary."""
    if raw.startswith((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE)):
        raise InvalidArgument("the key file is UTF-32; save it as UTF-8")
    if raw.count(0) * 5 > len(raw):
        if not raw.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
            if raw.replace(b"\0", b"").isascii():
                raise InvalidArgument("the key file is UTF-16 without a byte order mark; save it as UTF-8")
            return None
        text = raw.decode("utf-16", "replace")
    else:
        text = raw.decode(errors="replace")
    if "\0" in text:
        return None
    if "\ufffd" not in text:
        return text
    # Comments may be in an encoding such as Windows-1252. Random bytes can start with # too.
    content = [line for line in _lines(text) if not line.startswith("#")]
    ascii_only = all(re.fullmatch("[ -~]+", line) for line in content)
    return text if ascii_only and any(len(line) >= MIN_SECRET_BYTES for line in content) else None
