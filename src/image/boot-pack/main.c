// farm-pack starts in the initramfs. It gets a file of an image in pieces, from other nodes or the server, and serves
// them to other nodes. That file is a streamed root, a root in RAM, or a boot pack, which it loads into the page cache
// of the NFS root. src/image/boot-pack/README.md has the reasons. It also sets the keys of a sealed node's tunnel. This
// file chooses the command.
#include "device.h"
#include "get.h"
#include "preload.h"
#include "stream.h"
#include "system.h"
#include "tunnel.h"
#include <signal.h>
#include <stdlib.h>
#include <string.h>

int main(int count, char **words) {
  signal(SIGPIPE, SIG_IGN);
  if ((count == 4 || count == 5) && strcmp(words[1], "get") == 0) return get(words[2], words[3], words[4]);
  if (count == 4 && strcmp(words[1], "stream") == 0) return attach_device(words[2], words[3]);
  if (count == 5 && strcmp(words[1], "stream") == 0 && strcmp(words[4], "-") == 0)
    return stream_to_stdin(words[2], words[3]);
  if (count == 5 && strcmp(words[1], "keep") == 0) return keep_device(words[2], atoi(words[3]), words[4]);
  if (count == 5 && strcmp(words[1], "preload") == 0) return preload(words[2], atoi(words[3]), words[4]);
  if (count == 6 && strcmp(words[1], "tunnel") == 0) return tunnel(words[2], words[3], words[4], words[5]);
  fail("usage: farm-pack get URL PIECE_LIST [OUTPUT], or farm-pack stream URL PIECE_LIST [-], "
       "or farm-pack preload ROOT NFS_PORT DSTADDR_FILE < PACK, "
       "or farm-pack tunnel INTERFACE SERVER_KEY SERVER_ADDRESS TUNNEL_ADDRESS");
}
