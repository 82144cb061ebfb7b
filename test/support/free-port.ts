export { freePorts } from "../../packages/server/src/testing/free-ports.ts";
