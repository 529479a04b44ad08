packages:
  - packages/*
  - services/*
catalog:
  fastify: ^5.12.13
  pino: ^10.4.0
  zod: ^4.7.4
  commander: ^15.1.0
  "@xmldom/xmldom": ^0.9.12
allowBuilds:
  esbuild: false
