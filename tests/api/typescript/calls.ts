// Ordinary calls, which have to compile with the types that openapi-typescript generates by default.
import createClient from "openapi-fetch";
import type { paths } from "./api";

const client = createClient<paths>();
const cluster = { params: { path: { cluster: "0" } } };
const service = { params: { path: { cluster: "0", service: "web" } } };
const compose = { services: { db: { image: "redis:7", volumes: ["data:/data"] } }, volumes: { data: null } };

export async function calls(): Promise<number | undefined> {
  await client.PUT("/clusters/{cluster}/services/{service}", {
    ...service,
    body: { image: "nginx", replicas: 3, ports: [{ published: 8080, target: 80 }], domains: ["shop.example.com"] },
  });
  await client.PATCH("/clusters/{cluster}/services/{service}", { ...service, body: { replicas: 5, ports: null } });
  // @ts-expect-error: a wrong type is still noticed.
  await client.PUT("/clusters/{cluster}/services/{service}", { ...service, body: { image: "nginx", replicas: "three" } });
  await client.POST("/clusters/{cluster}/services/{service}/rollback", service);
  await client.PUT("/clusters/{cluster}/stacks/{stack}", {
    params: { path: { cluster: "0", stack: "shop" } },
    body: { services: { web: { image: "nginx", deploy: { replicas: 2 } } }, networks: { back: {} } },
  });
  await client.POST("/clusters/{cluster}/plan", { ...cluster, body: { stack: { name: "shop", document: compose } } });
  await client.POST("/clusters/{cluster}/plan", { ...cluster, body: { drain: ["node_1"] } });
  await client.PATCH("/clusters/{cluster}/nodes/{node}", {
    params: { path: { cluster: "0", node: "node_1" } },
    body: { availability: "drain" },
  });
  await client.POST("/clusters/{cluster}/nodes", { ...cluster, body: { capacity: 50 } });
  await client.POST("/clusters/{cluster}/service", { ...cluster, body: { container: { id: 5, replicas: 25 } } });
  await client.PUT("/clusters/{cluster}/connections", { ...cluster, body: { node_0: { node_1: 0 } } });
  await client.PATCH("/clusters/{cluster}/settings", { ...cluster, body: { preemption: true } });
  await client.POST("/clusters", { body: { nodes: 3 } });
  const { data, error } = await client.GET("/clusters/{cluster}/services", cluster);
  return error ? error.status : data.results[0].running;
}
