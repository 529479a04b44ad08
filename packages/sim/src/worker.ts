import { serveSeeds } from "./campaign.ts";

serveSeeds();
