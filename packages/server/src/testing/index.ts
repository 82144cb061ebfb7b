export {
  startTestCluster,
  type TestCluster,
  type TestClusterOptions,
  type TestMember,
} from "./test-cluster.ts";
