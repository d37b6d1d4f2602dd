// Writes a farm.yaml with n1 and n9 in two networks.

/** `profile` and `n1` are further keys, in YAML's flow style. */
export function rackYaml(profile = '', n1 = ''): string {
  return `name: rack
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
  second: { interface: eth2, address: 10.12.0.1/24 }
profiles:
  default: { shared: [/home], openmosix: { adopt: users }, ${profile} }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, tags: [gpu], ${n1} }
  n9: { id: 9, mac: "52:54:00:00:00:09", ip: 10.12.0.19 }
`;
}
