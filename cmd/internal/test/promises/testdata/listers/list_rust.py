"""Prints what a program can reach in the Rust client, from the pages that `cargo doc` wrote into the given folder.

The pages are the only list of a crate's public items that the stable compiler gives.
"""

import html
import re
import sys
from pathlib import Path

# Which other automatic traits a page shows depends on the version of the compiler.
AUTOMATIC_TRAITS = re.compile(r"impl(<.*>)? (Send|Sync|Unpin|UnwindSafe|RefUnwindSafe) for ")
# A program cannot call these.
UNUSABLE_TRAITS = re.compile(r"impl(<.*>)? (Drop|Structural\w+) for ")


def plain(markup: str) -> str:
    """Returns a declaration in one line, without the names of parameters, which a caller does not depend on."""
    markup = re.sub(r'<summary class="hideme">.*?</summary>', "", markup)
    text = html.unescape(re.sub(r"<[^>]*>", "", markup.replace("<div", " <div"))).replace("ⓘ", "")
    text = " ".join(text.split())
    text = re.sub(r",? ([)}])", r"\1", text).replace("( ", "(").replace("{ ", "{").rstrip(",;")
    return re.sub(r"(\(|, )\w+: ", r"\1", text) if "fn " in text else text


def headers(markup: str) -> list[str]:
    return [plain(header) for header in re.findall(r'<h[34] class="code-header">(.*?)</h[34]>', markup, re.DOTALL)]


def print_item(name: str, page: str) -> None:
    declaration = plain(re.findall(r'<pre class="rust item-decl">(.*?)</pre>', page, re.DOTALL)[0])
    # The whole of an enum counts, because one more variant breaks an exhaustive match.
    print(f"{name}:", re.sub(r"^(pub struct \w+).*", r"\1", declaration))
    for field in re.findall(r'<span id="structfield\.\w+".*?<code>(.*?)</code>', page, re.DOTALL):
        print(f"{name}: pub {plain(field)}")
    for title, section in re.findall(r'<h2 id="([a-z-]+)"(.*?)(?=<h2 id="[a-z-]*implementations"|\Z)', page, re.DOTALL):
        for header in headers(section):
            if title == "blanket-implementations":
                break
            if title == "synthetic-implementations" and not AUTOMATIC_TRAITS.match(header):
                continue
            is_trait = header.startswith("impl") and " for " in header and not UNUSABLE_TRAITS.match(header)
            if is_trait or header.startswith(("pub ", "type ")):
                print(f"{name}: {header}")


def main() -> None:
    folder = Path(sys.argv[1])
    for link, name in re.findall(r'<li><a href="([\w/]+\.\w+\.html)">([\w:]+)</a>', (folder / "all.html").read_text()):
        print_item(name, (folder / link).read_text(encoding="utf-8"))


main()
