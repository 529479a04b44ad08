/** The TCP addresses at which a storage is reached. */
export interface StorageEndpoint {
  /** A numeric address. Host names are resolved when the VM is defined. */
  readonly address: string;
  readonly port: number;
}

/** A set of ports on all addresses of a subnet. */
export interface StorageNetwork {
  /** The subnet in CIDR notation, with no host bits set: `10.0.9.0/24`. */
  readonly network: string;
  /** Ports and port ranges, such as `3300,6789,6800-7568`. */
  readonly ports: string;
}
