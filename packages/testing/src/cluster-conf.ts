/** A cluster of three nodes, as the original writes its configuration. */
export const CLUSTER_CONF = `totem {
	config_version: 1
	cluster_name: VMmanager
	transport: udpu
}
quorum {
	expected_votes: 3
}
ihttpd {
	count: 1
	port0: 1500
}
cluster_ip {
	address: 172.31.223.100
	CloudIpDev: vmbr0
	CloudMask: 24
}
nodelist {
	node {
		ring0_addr: 172.31.223.46
		nodeid: 2
		prio: 99
	}
	node {
		ring0_addr: 172.31.223.47
		nodeid: 4
		prio: 100
	}
	node {
		ring0_addr: 172.31.223.48
		nodeid: 8
		prio: 98
	}
}
`;
