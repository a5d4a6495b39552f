import { cluster, status } from "../api/live";
import type { Member } from "../api/types";
import { Notices } from "../overview/notices";
import { Facts, Missing, Page } from "../parts/page";
import { State } from "../parts/state";
import { type Column, Table } from "../parts/table";
import { bytes, count, duration, words } from "../parts/text";
import { Ago } from "../parts/time";

const columns: Column<Member>[] = [
  { name: "Node", width: "2.5rem", cell: (one) => one.node_id },
  { name: "Role", width: "5rem", cell: (one) => <State state={one.is_leader ? "leader" : one.role} /> },
  { name: "Address", width: "minmax(9rem, 1fr)", cell: (one) => one.endpoint, isExtra: true },
  { name: "Lag", width: "8rem", cell: (one) => (one.is_leader || cluster.value?.leader_id !== cluster.value?.node_id ? "" : `${count(one.lag)} entries`), isExtra: true },
  { name: "Clock skew", width: "7rem", cell: (one) => (Math.abs(one.clock_skew_ms) < 50 ? "" : duration(one.clock_skew_ms)), isExtra: true },
  { name: "Version", width: "5rem", cell: (one) => one.version ?? "", isExtra: true },
  { name: "Connection", width: "minmax(9rem, 2fr)", cell: (one) => (one.refusal || one.trouble ? <span class="bad">{one.refusal ?? one.trouble}</span> : one.is_linked ? "reachable" : <span class="bad">unreachable</span>) },
];

const ago = (at?: string) => at && <Ago at={at} />;

export function ClusterPage() {
  const node = cluster.value;
  const told = status.value;
  if (!told || !node)
    return (
      <Page title="Cluster" name="Cluster">
        <Missing />
      </Page>
    );
  const isAlone = node.role === "standalone";
  const trouble = node.failure ?? node.exclusion ?? (node.waits_for && `Waiting for: ${node.waits_for}`);
  return (
    <Page title={isAlone ? "This node" : `Cluster ${node.cluster ?? ""}`} name="Cluster">
      {trouble && <p class="problem">{trouble}</p>}
      {isAlone ? (
        <p>
          This is a standalone node. Every acknowledged write is on its disk. To survive the loss of a node, set up a cluster: see <code>docs/operate/cluster.md</code>.
        </p>
      ) : (
        <>
          <p>
            {node.leader_id ? (
              <>
                Node <b>{node.leader_id}</b> is the leader ({node.leader_endpoint}). You are connected to node {node.node_id} ({words(node.role)}).
              </>
            ) : (
              <span class="bad">The cluster has no leader. Writes stop until a majority of the nodes can reach each other.</span>
            )}
          </p>
          <Table label="Members" columns={columns} rows={node.members} keyOf={(one) => String(one.node_id)} empty="No members." />
        </>
      )}
      <Facts
        facts={[
          ["Version", told.version],
          ["Uptime", duration(told.uptime_ms)],
          ["Data directory", <code>{told.data_dir}</code>],
          ["Storage", `${bytes(told.storage_used_bytes)} of ${bytes(told.storage_room_bytes || told.storage_map_bytes)}${told.is_storage_full ? " (full: new work is rejected)" : ""}`],
          ["Oldest completed task", ago(told.history?.completed_since_at)],
          ["Oldest failed task", ago(told.history?.failed_since_at)],
          ["Oldest task with a key", ago(told.history?.keyed_since_at)],
          ["Oldest event", ago(told.history?.events_since_at)],
          ["Last backup", ago(told.last_backup_at)],
          ["Certificate expiry", ago(told.certificate_expiry_at)],
          ["Last event number", count(told.event_seq_last)],
          ["Raft log", !isAlone && `${count(node.applied_index)} of ${count(node.log_last)} entries applied, term ${node.term}`],
        ]}
      />
      <p>
        <a href="api/v1/" target="_self">
          Try the HTTP API
        </a>{" "}
        ·{" "}
        <a href="metrics" target="_self">
          Prometheus metrics
        </a>
      </p>
      <Notices status={told} />
    </Page>
  );
}
