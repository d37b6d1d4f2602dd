"""mkdocs hook: decides which files the site has beside its pages."""
import hashlib
import re
import subprocess
from pathlib import Path

from mkdocs.structure.files import File
from mkdocs.utils import get_relative_url, write_file

here = Path(__file__).resolve().parent
OWN_ASSETS = [here / 'manual.css', here.parents[1] / 'src/web/browser/icon.svg']
# Source maps, the search's support for other languages, the theme's own icon, and the template of the sitemap.
UNUSED_ASSETS = re.compile(r'assets/(.*\.map|javascripts/lunr/.*|images/favicon\.png)|sitemap\.xml')
SEARCH_WORKER = 'assets/javascripts/workers/search.*.js'
ESBUILD = here.parents[1] / 'node_modules/.bin/esbuild'


def on_config(config):
    # 404.html and sitemap.xml need the site's address, which differs from farm to farm.
    config.theme.static_templates.clear()
    return config


def on_files(files, config):
    for file in [file for file in files if UNUSED_ASSETS.fullmatch(file.src_uri)]:
        files.remove(file)
    for path in OWN_ASSETS:
        file = File(f'assets/{path.name}', config.docs_dir, config.site_dir, config.use_directory_urls)
        file.abs_src_path = str(path)
        files.append(file)
    return files


def on_post_build(config):
    """Replaces the theme's search by search.js, bundled with its library."""
    [worker] = Path(config.site_dir).glob(SEARCH_WORKER)
    options = ['--bundle', '--minify', '--log-level=warning', '--target=chrome111,firefox115,safari16.4']
    worker.write_bytes(subprocess.check_output([ESBUILD, here / 'search.js', *options]))


def on_post_page(output, page, config):
    """Moves the theme's inline scripts into files, so that the server can forbid inline scripts."""

    def moved(match):
        script = match[1].encode()
        name = f'assets/javascripts/inline.{hashlib.sha256(script).hexdigest()[:8]}.js'
        write_file(script, str(Path(config.site_dir, name)))
        return f'<script src="{get_relative_url(name, page.url)}"></script>'

    # The theme indents its navigation deeply, which would double the size of each page.
    head, article, tail = re.split(r'(<article\b.*</article>)', output, flags=re.DOTALL)
    output = re.sub(r'\n\s+', '\n', head) + article + re.sub(r'\n\s+', '\n', tail)
    return re.sub(r'<script>(.*?)</script>', moved, output, flags=re.DOTALL)
