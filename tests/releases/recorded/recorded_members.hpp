#pragma once

#include <catch2/catch.hpp>

#include "replication/log/table_log_store.hpp"
#include "tests/integration/cluster/cluster_fixture.hpp"
#include "tests/releases/recorded/recording.hpp"

namespace hive::test {

/// Replaces the recorded addresses by the ports that the test owns. Returns the index of the last applied entry.
inline replication::log_index move_to_own_ports(cluster& members, std::size_t i) {
  const auto store = open_recorded_store(members.data_folder(i));
  const auto tables = store->write();
  replication::table_log_store log{*tables};
  replication::stored_state stored = log.load();
  log.scan(stored.first, stored.last, [](replication::log_index, const replication::entry_ptr& entry) {
    if (entry->type == replication::entry_type::change) FAIL("the log has addresses of its own");
  });
  for (replication::state_point* const point : {&stored.snapshot, &stored.applied}) {
    for (replication::member& member : point->members.members) member.address = members.endpoint(member.id.value - 1);
  }
  log.save_snapshot(stored.snapshot);
  log.save_applied(stored.applied);
  REQUIRE(tables->commit());
  return stored.applied.index;
}

}  // namespace hive::test
