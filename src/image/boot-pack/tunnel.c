// Gives a WireGuard interface a new key and its one peer, by generic netlink (linux/wireguard.h). wg(8) would need a C
// library in the initramfs.
#include "tunnel.h"
#include "netlink.h"
#include "system.h"
#include <arpa/inet.h>
#include <linux/wireguard.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

// The port of server and nodes, as in src/cluster/tunnel.ts.
#define TUNNEL_PORT 51900

// The server takes a tunnel for dead after a few of these.
#define KEEPALIVE_SECONDS 2

static struct in_addr parse_address(const char *text) {
  struct in_addr address;
  if (inet_pton(AF_INET, text, &address) != 1) fail("%s is not an IPv4 address", text);
  return address;
}

static void add_peer(struct message *message, const char *key_hex, const char *endpoint, const char *inner) {
  uint8_t key[WG_KEY_LEN];
  size_t length;
  if (sodium_hex2bin(key, sizeof key, key_hex, strlen(key_hex), NULL, &length, NULL) != 0 || length != sizeof key)
    fail("the server's key is not 64 hex digits");
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(TUNNEL_PORT), .sin_addr = parse_address(endpoint)};
  struct in_addr allowed = parse_address(inner);
  struct nlattr *peers = begin_nest(message, WGDEVICE_A_PEERS);
  struct nlattr *peer = begin_nest(message, 0);
  add_attribute(message, WGPEER_A_PUBLIC_KEY, key, sizeof key);
  add_attribute(message, WGPEER_A_ENDPOINT, &to, sizeof to);
  add_attribute(message, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, &(uint16_t){KEEPALIVE_SECONDS}, sizeof(uint16_t));
  struct nlattr *ranges = begin_nest(message, WGPEER_A_ALLOWEDIPS);
  struct nlattr *range = begin_nest(message, 0);
  add_attribute(message, WGALLOWEDIP_A_FAMILY, &(uint16_t){AF_INET}, sizeof(uint16_t));
  add_attribute(message, WGALLOWEDIP_A_IPADDR, &allowed, sizeof allowed);
  add_attribute(message, WGALLOWEDIP_A_CIDR_MASK, &(uint8_t){32}, sizeof(uint8_t));
  end_nest(message, range);
  end_nest(message, ranges);
  end_nest(message, peer);
  end_nest(message, peers);
}

// Prints the public key in hex. The private key stays in the kernel.
int tunnel(const char *interface, const char *server_key, const char *endpoint, const char *inner) {
  uint8_t private_key[WG_KEY_LEN], public_key[WG_KEY_LEN];
  if (strlen(interface) >= 16) fail("%s is too long for an interface name", interface);
  if (getrandom(private_key, sizeof private_key, 0) != sizeof private_key) fail("getrandom: %m");
  if (crypto_scalarmult_base(public_key, private_key) != 0) fail("cannot make a key");
  struct message message;
  begin_message(&message, WG_GENL_NAME, WG_CMD_SET_DEVICE);
  add_attribute(&message, WGDEVICE_A_IFNAME, interface, strlen(interface) + 1);
  add_attribute(&message, WGDEVICE_A_PRIVATE_KEY, private_key, sizeof private_key);
  add_attribute(&message, WGDEVICE_A_LISTEN_PORT, &(uint16_t){TUNNEL_PORT}, sizeof(uint16_t));
  add_peer(&message, server_key, endpoint, inner);
  if (!exchange(&message)) fail("cannot configure WireGuard: %m");
  char hex[2 * WG_KEY_LEN + 1];
  puts(sodium_bin2hex(hex, sizeof hex, public_key, sizeof public_key));
  return 0;
}
