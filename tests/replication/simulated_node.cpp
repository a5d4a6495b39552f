#include "tests/replication/simulated_node.hpp"

#include <cstring>

#include "base/fnv.hpp"
#include "core/tables/keys.hpp"
#include "replication/members/configuration.hpp"

namespace hive::replication::testing {

namespace {

void copy_log(const log_store& from, log_store& to) {
  const stored_state stored = from.load();
  to.reset(stored.first);
  from.scan(stored.first, stored.last, [&to](log_index index, const entry_ptr& entry) { to.append(index, entry); });
  to.save_vote(stored.term, stored.voted_for);
  to.save_snapshot(stored.snapshot);
  to.save_applied(stored.applied);
  to.save_origin(stored.origin);
}

}  // namespace

void register_state::apply(std::string_view command) {
  hash = fnv1a(command, hash);
  ++commands;
  registers[core::read_u64(command, 0) % register_count] = core::read_u64(command, 8);
}

std::string write_command(std::uint64_t key, std::uint64_t value) {
  return std::string{core::key{}.u64(key).u64(value).view()};
}

void simulated_disk::apply(log_index index, const log_entry& command) {
  state.apply(command.payload);
  applied.push_back({index, command.payload, state.hash, state.origin});
}

void simulated_disk::commit() {
  log->commit();
  state_before = state;
}

void simulated_disk::abort() {
  log->abort();
  state = state_before;
  applied.clear();
}

peer_standing standing_of(const log_store& log, std::uint64_t folder, std::uint64_t starts, std::uint64_t process) {
  const stored_state found = log.load();
  return {folder, starts, process, found.term, found.last, found.applied.configuration_index, found.applied.members};
}

simulated_disk simulated_disk::image() const {
  simulated_disk made;
  made.log = log->copy();
  made.state = state_before;
  made.state_before = state_before;
  made.folder = folder;
  made.starts = starts;
  return made;
}

std::string simulated_disk::copy() const {
  const state_point at = log->load().applied;
  std::string bytes{core::key{}.u64(at.index).u64(at.term).u64(at.configuration_index).view()};
  bytes.append(core::key{}.u64(state.hash).u64(state.commands).view());
  for (const std::uint64_t one : state.registers) bytes.append(core::key{}.u64(one).view());
  if (copied_logs == nullptr) return bytes + encode_configuration(at.members);
  bytes.append(core::key{}.u64(copied_logs->size()).u64(state.origin).view());
  copy_log(*log, copied_logs->emplace_back());
  return bytes;
}

bool simulated_disk::swap_in(const snapshot_swap& swap) {
  constexpr std::size_t head_bytes = 8 * (5 + register_count);
  if (staged.size() < head_bytes) return false;
  auto copied = std::make_unique<memory_log_store>();
  if (copied_logs != nullptr) {
    copy_log(copied_logs->at(core::read_u64(staged, head_bytes)), *copied);
  } else {
    auto members = decode_configuration(std::string_view{staged}.substr(head_bytes));
    if (!members) return false;
    copied->save_applied({core::read_u64(staged, 0), core::read_u64(staged, 8), core::read_u64(staged, 16), *members});
  }
  if (!prepare_installed(*copied, swap)) return false;
  copied->commit();
  log = std::move(copied);
  state.hash = core::read_u64(staged, 24);
  state.commands = core::read_u64(staged, 32);
  for (std::size_t i = 0; i < register_count; ++i) state.registers[i] = core::read_u64(staged, 40 + 8 * i);
  if (copied_logs != nullptr) state.origin = core::read_u64(staged, head_bytes + 8);
  state_before = state;
  staged.clear();
  return true;
}

}  // namespace hive::replication::testing
