#include "tests/replication/simulated_cluster.hpp"

#include <algorithm>

#include "replication/members/peer_codec.hpp"

namespace hive::replication::testing {

namespace {

constexpr time_ms restart_ms = 400;
constexpr time_ms greeting_ms = 200;
constexpr std::size_t copy_chunk_bytes = 48;
constexpr std::uint64_t refusals_watched_every = 8;
/// How long a node that speaks before its commit puts that off.
constexpr time_ms unsynced_ms = 50;
/// After so long the storage writes what waits in it.
constexpr time_ms checkpoint_ms = 200;

constexpr auto later = [](const auto& a, const auto& b) { return a.at != b.at ? a.at > b.at : a.order > b.order; };

}  // namespace

simulated_cluster::simulated_cluster(std::uint64_t seed, simulation_knobs knobs)
    : knobs_(std::move(knobs)),
      seed_(seed),
      random_(seed),
      nodes_(knobs_.nodes + 1),
      blocked_(knobs_.nodes + 1, std::vector<bool>(knobs_.nodes + 1, false)),
      last_delivery_(knobs_.nodes + 1, std::vector<time_ms>(knobs_.nodes + 1, 0)) {
  configuration members;
  const auto copied_logs = knobs_.copies_logs ? std::make_shared<std::deque<memory_log_store>>() : nullptr;
  for (std::uint32_t i = 1; i <= knobs_.nodes; ++i) {
    nodes_[i].disk.copied_logs = copied_logs;
    nodes_[i].disk.folder = ++last_folder_;
    if (i > knobs_.founders) continue;
    members.members.push_back(
        {node_id{i}, "n" + std::to_string(i), member_role::voter, knobs_.knows_folders ? nodes_[i].disk.folder : 0});
  }
  for (std::uint32_t i = 1; i <= knobs_.nodes; ++i) {
    nodes_[i].options = knobs_.options;
    nodes_[i].options.self = node_id{i};
    nodes_[i].options.address = "n" + std::to_string(i);
    if (i <= knobs_.founders && !found_cluster(*nodes_[i].disk.log, members)) fail("the cluster cannot be founded");
    nodes_[i].disk.commit();
    restart(i);
  }
}

// ---- time

void simulated_cluster::push(event&& one) {
  one.order = ++order_;
  heap_.push_back(std::move(one));
  std::push_heap(heap_.begin(), heap_.end(), later);
}

void simulated_cluster::wake(std::uint32_t number, time_ms at) {
  simulated_node& one = nodes_[number];
  at = std::max(at, now_);
  if (one.wake_ms != 0 && one.wake_ms <= at) return;
  one.wake_ms = at;
  event scheduled;
  scheduled.at = at;
  scheduled.to = number;
  push(std::move(scheduled));
}

/// Puts off what happens to a node that is stalled.
bool simulated_cluster::waits_for_stalled(event& one) {
  simulated_node& to = nodes_[one.to];
  if (to.stalled_until_ms <= now_) return false;
  if (one.is_commit) {
    one.at = to.stalled_until_ms;
  } else if (one.from == 0) {
    if (to.wake_ms != one.at) return true;  // superseded
    one.at = to.wake_ms = to.stalled_until_ms;
  } else {
    one.at = to.stalled_until_ms + 1;
    time_ms& last = last_delivery_[one.from][one.to];
    last = std::max(last, one.at);
  }
  push(std::move(one));
  return true;
}

void simulated_cluster::run_until(time_ms until) {
  while (violation_.empty()) {
    for (std::size_t i = 0; i < restarts_.size();) {
      if (restarts_[i].first > now_) {
        ++i;
        continue;
      }
      const std::uint32_t number = restarts_[i].second;
      restarts_.erase(restarts_.begin() + static_cast<std::ptrdiff_t>(i));
      restart(number);
    }
    for (std::size_t i = 0; i < greetings_.size();) {
      if (greetings_[i].first > now_) {
        ++i;
        continue;
      }
      const auto [from, to] = greetings_[i].second;
      greetings_.erase(greetings_.begin() + static_cast<std::ptrdiff_t>(i));
      if (!blocked_[from][to] && !blocked_[to][from]) connect(from, to);
    }
    time_ms next = until;
    for (const auto& one : greetings_) next = std::min(next, one.first);
    for (const auto& one : restarts_) next = std::min(next, one.first);
    if (heap_.empty() || heap_.front().at > next) {
      now_ = std::max(now_, next);
      if (next >= until) return;
      continue;
    }
    std::pop_heap(heap_.begin(), heap_.end(), later);
    event one = std::move(heap_.back());
    heap_.pop_back();
    now_ = std::max(now_, one.at);
    if (waits_for_stalled(one)) continue;
    simulated_node& to = nodes_[one.to];
    if (one.is_commit) {
      if (to.engine != nullptr && to.is_busy && to.starts == one.start) {
        commit(one.to);
        if (to.engine != nullptr && !crashes_at(crash_point::after_commit)) {
          release(one.to);
        } else {
          crash_for_a_while(one.to);
        }
      }
    } else if (one.from == 0) {
      if (to.wake_ms != one.at) continue;  // superseded
      to.wake_ms = 0;
      if (to.engine != nullptr && !to.is_busy) run_cycle(one.to);
    } else if (to.engine != nullptr && !blocked_[one.from][one.to]) {
      to.inbox.push_back({node_id{one.from}, std::move(one.message), nullptr});
      wake(one.to, now_);
    }
  }
}

bool simulated_cluster::run_for(time_ms span_ms, const std::function<bool()>& is_done) {
  const time_ms until = now_ + span_ms;
  while (violation_.empty() && now_ < until) {
    if (is_done()) return true;
    run_until(std::min(until, now_ + 10));
  }
  return violation_.empty() && is_done();
}

// ---- cycles

bool simulated_cluster::crashes_at(crash_point point) {
  if (planned_crash_ && planned_crash_->first == cycles_ && planned_crash_->second == point) {
    planned_crash_.reset();
    return true;
  }
  return knobs_.crash != 0 && random_.permille(knobs_.crash) && random_.one_in(crash_point_count);
}

void simulated_cluster::crash_for_a_while(std::uint32_t number) {
  crash(number);
  restarts_.emplace_back(now_ + 1 + random_.below(restart_ms), number);
}

void simulated_cluster::run_cycle(std::uint32_t number) {
  simulated_node& one = nodes_[number];
  driver& engine = *one.engine;
  ++cycles_;
  ++one.cycles;
  if (one.waits_since_ms != 0 && now_ >= one.waits_since_ms + checkpoint_ms) commit(number);
  engine.begin_cycle(now_, *one.disk.log, one.disk);
  if (!one.is_started) {
    one.is_started = true;
    if (auto good = engine.start(); !good)
      return fail("node " + std::to_string(number) + " cannot start: " + to_string(good.failure()));
  }
  if (one.inbox.empty()) engine.apply();
  while (!one.inbox.empty() && !engine.failure()) {
    inbox_item item = std::move(one.inbox.front());
    one.inbox.pop_front();
    if (item.message == nullptr) {
      item.action(engine);
    } else if (auto good = engine.receive(item.from, std::move(*item.message)); !good && !engine.failure()) {
      return fail("node " + std::to_string(number) + ": " + to_string(good.failure()));
    }
  }
  if (now_ >= engine.next_deadline_ms()) engine.tick();
  one.pending = engine.end_cycle();
  if (engine.failure()) return fail("node " + std::to_string(number) + " stopped: " + to_string(*engine.failure()));
  for (; one.pending.early_messages > 0; --one.pending.early_messages) {
    send(number, std::move(one.pending.messages.front()));
    one.pending.messages.erase(one.pending.messages.begin());
  }
  if (!engine.has_changes()) return release(number);
  if (!engine.must_be_durable()) {  // a crash takes it back
    one.has_pending_changes = true;
    if (one.waits_since_ms == 0) one.waits_since_ms = now_;
    note_applied(number);
    return release(number);
  }
  if (knobs_.faults.speaks_before_commit && now_ < one.committed_ms + unsynced_ms) return release(number);
  if (crashes_at(crash_point::before_commit)) return crash_for_a_while(number);
  one.has_pending_changes = true;
  if (knobs_.disk_ms_max == 0) {
    commit(number);
    if (crashes_at(crash_point::after_commit)) return crash_for_a_while(number);
    return release(number);
  }
  one.is_busy = true;
  event done;
  done.at = now_ + random_.below(knobs_.disk_ms_max + 1);
  done.to = number;
  done.is_commit = true;
  done.start = one.starts;
  push(std::move(done));
}

void simulated_cluster::commit(std::uint32_t number) {
  simulated_node& one = nodes_[number];
  one.is_busy = false;
  one.has_pending_changes = false;
  one.waits_since_ms = 0;
  one.committed_ms = now_;
  one.disk.commit();
  note_applied(number);
}

void simulated_cluster::note_applied(std::uint32_t number) {
  simulated_node& one = nodes_[number];
  last_applied_ = std::max(last_applied_, {one.engine->applied().index, one.engine->applied().term});
  for (const applied_command& done : one.disk.applied) {
    if (done.origin != 0 && prevailing_origin_ == 0) {
      prevailing_origin_ = done.origin;
      prevails_from_ = done.index;
      for (const applied_command& early : tails_[done.origin]) compare(number, early);
    }
    if (done.origin != prevailing_origin_ && (done.origin != 0 || done.index >= prevails_from_))
      fail("node " + std::to_string(number) + " applied " + std::to_string(done.index) + " to another conversion");
    compare(number, done);
  }
  one.disk.applied.clear();
}

void simulated_cluster::compare(std::uint32_t number, const applied_command& done) {
  const auto [found, is_new] = applied_.try_emplace(done.index, done.payload, done.hash_after);
  if (is_new) {
    applied_commands_.insert(done.payload);
  } else if (found->second.payload != done.payload || found->second.hash_after != done.hash_after) {
    fail("node " + std::to_string(number) + " applied something else at " + std::to_string(done.index));
  }
}

std::optional<std::size_t> simulated_cluster::prevailing_tail() const {
  if (prevailing_origin_ == 0) return std::nullopt;
  return tails_.at(prevailing_origin_).size();
}

void simulated_cluster::release(std::uint32_t number) {
  simulated_node& one = nodes_[number];
  effects out = std::exchange(one.pending, {});
  observe(number);
  const bool is_cut = crashes_at(crash_point::within_release);
  std::size_t left = is_cut ? random_.below(out.messages.size() + 1) : out.messages.size();
  for (outgoing_message& message : out.messages) {
    if (left-- == 0) break;
    send(number, std::move(message));
  }
  if (is_cut) return crash_for_a_while(number);
  for (const completion& done : out.completions) finish(number, done);
  for (const snapshot_id closed : out.snapshots_closed) one.copies.erase(closed);
  for (const snapshot_read& wanted : out.snapshot_reads) {
    auto [copy, is_new] = one.copies.try_emplace(wanted.id);
    if (is_new) {
      if (one.engine->applied().index < wanted.index) return fail("a snapshot was offered that is ahead of the state");
      copy->second = {one.disk.copy(), now_ + knobs_.copy_ms};
      ++snapshots_;
    }
    const auto& [bytes, done_ms] = copy->second;
    if (now_ < done_ms) continue;
    std::string data = bytes.substr(std::min<std::size_t>(wanted.offset, bytes.size()), copy_chunk_bytes);
    const bool is_last = wanted.offset + data.size() >= bytes.size();
    act(number, [id = wanted.id, offset = wanted.offset, data = std::move(data), is_last](driver& engine) {
      engine.snapshot_bytes(id, offset, data, is_last);
    });
  }
  if (out.discards_staged) one.disk.staged.clear();
  if (out.write) {
    if (out.write->offset == 0) one.disk.staged.clear();
    one.disk.staged += out.write->data;
    act(number, [bytes = one.disk.staged.size()](driver& engine) { engine.snapshot_written(bytes); });
  }
  if (out.swap) return install(number, *out.swap);
  if (crashes_at(crash_point::after_release)) return crash_for_a_while(number);
  const bool is_due = !one.inbox.empty() || one.engine->is_behind();
  wake(number, is_due ? now_ : one.engine->next_deadline_ms());
  if (out.is_another_cycle_due) wake(number, now_ + 1);
}

void simulated_cluster::install(std::uint32_t number, const snapshot_swap& swap) {
  simulated_node& one = nodes_[number];
  if (crashes_at(crash_point::before_swap)) return crash_for_a_while(number);
  if (!one.disk.swap_in(swap)) return fail("node " + std::to_string(number) + " staged something that is no snapshot");
  const stored_state installed = one.disk.log->load();
  const log_index index = installed.applied.index;
  // A later leader may replace such a state, or it is ahead of its index.
  const std::uint64_t origin = one.disk.state.origin;
  const bool is_provisional =
      (origin != 0 && origin != prevailing_origin_) || index < installed.origin.converted_through;
  if (const auto found = applied_.find(index);
      !is_provisional && found != applied_.end() && found->second.hash_after != one.disk.state.hash) {
    return fail("node " + std::to_string(number) + " installed another state of " + std::to_string(index));
  }
  if (crashes_at(crash_point::after_swap)) return crash_for_a_while(number);
  one.inbox.push_front({node_id{}, nullptr, [this](driver& engine) {
                          if (auto good = engine.snapshot_installed(); !good) fail(to_string(good.failure()));
                        }});
  wake(number, now_);
}

void simulated_cluster::observe(std::uint32_t number) {
  const driver& engine = *nodes_[number].engine;
  // Not each time: it takes long.
  if (cycles_ % refusals_watched_every == 0) {
    for (const peer_status& one : engine.status().peers) {
      if (!one.refusal.empty()) note_refused(static_cast<std::uint32_t>(one.who.id.value), number, one.refusal);
    }
  }
  if (!engine.is_leader()) return;
  const term_number term = engine.status().term;
  const auto [found, is_new] = leaders_.try_emplace(term, number);
  if (!is_new && found->second != number) {
    fail("term " + std::to_string(term) + " has two leaders: " + std::to_string(found->second) + " and " +
         std::to_string(number));
  }
}

// ---- network

void simulated_cluster::send(std::uint32_t from, outgoing_message&& out) {
  const auto to = static_cast<std::uint32_t>(out.to.value);
  if (to == 0 || to > knobs_.nodes || nodes_[to].engine == nullptr || blocked_[from][to]) return;
  if (knobs_.drop != 0 && random_.permille(knobs_.drop)) return;
  if (knobs_.goes_through_bytes) {
    auto decoded = decode(encode(out.message));
    if (!decoded) return fail("a message does not survive its encoding: " + to_string(decoded.failure()));
    out.message = std::move(*decoded);
  }
  if (knobs_.duplicate != 0 && random_.permille(knobs_.duplicate)) {
    event twin;
    twin.at = now_ + random_.below(20ULL * knobs_.delay_ms_max);
    twin.to = to;
    twin.from = from;
    twin.message = std::make_unique<peer_message>(out.message);
    push(std::move(twin));
  }
  event sent;
  sent.at = std::max(now_ + 1 + random_.below(knobs_.delay_ms_max), last_delivery_[from][to]);
  last_delivery_[from][to] = sent.at;
  sent.to = to;
  sent.from = from;
  sent.message = std::make_unique<peer_message>(std::move(out.message));
  push(std::move(sent));
}

struct simulated_cluster::handshake {
  int met = 0;
  std::uint64_t session_of_lower = 0;
  std::uint64_t session_of_higher = 0;
};

/// Each says who it is and is looked at by the other; a link is there once both were taken.
void simulated_cluster::connect(std::uint32_t a, std::uint32_t b) {
  if (nodes_[a].engine == nullptr || nodes_[b].engine == nullptr) return;
  const auto both = std::make_shared<handshake>(handshake{0, ++last_session_, ++last_session_});
  greet(a, b, both);
  greet(b, a, both);
}

void simulated_cluster::greet(std::uint32_t from, std::uint32_t to, const std::shared_ptr<handshake>& both) {
  act(from, [this, from, to, both](const driver& sender) {
    act(to, [this, from, to, both, told = sender.standing()](driver& receiver) {
      if (auto met = receiver.meet(node_id{from}, told); !met) {
        // One that has not heard yet that another was replaced is asked again, as the links do it.
        note_refused(from, to, met.failure().message);
        if (met.failure().field == older_folder_field) answer(from, to, told.process, met.failure().message);
        greetings_.emplace_back(now_ + greeting_ms, std::pair{from, to});
        return;
      }
      answer(from, to, told.process, {});
      if (++both->met < 2) return;
      const std::uint32_t lower = std::min(from, to);
      const std::uint32_t higher = std::max(from, to);
      const std::uint64_t to_lower = both->session_of_lower;
      const std::uint64_t to_higher = both->session_of_higher;
      act(lower, [=](driver& engine) { engine.open_link(node_id{higher}, to_lower, to_higher); });
      act(higher, [=](driver& engine) { engine.open_link(node_id{lower}, to_higher, to_lower); });
    });
  });
}

/// What came of its greeting; an older process of the node hears nothing any more.
void simulated_cluster::answer(std::uint32_t to, std::uint32_t from, std::uint64_t process,
                               const std::string& refusal) {
  act(to, [=](driver& engine) {
    if (engine.standing().process == process) engine.note_refusal(node_id{from}, refusal);
  });
}

void simulated_cluster::note_refused(std::uint32_t who, std::uint32_t by, const std::string& why) {
  if (who == lost_ || by == lost_ || replacements_ != 0) return;
  fail("node " + std::to_string(by) + " refuses healthy node " + std::to_string(who) + ": " + why);
}

void simulated_cluster::disconnect(std::uint32_t a, std::uint32_t b) {
  act(a, [=](driver& engine) { engine.close_link(node_id{b}); });
  act(b, [=](driver& engine) { engine.close_link(node_id{a}); });
}

void simulated_cluster::reconnect(std::uint32_t a, std::uint32_t b) {
  disconnect(a, b);
  connect(a, b);
}

void simulated_cluster::fail(const std::string& what) {
  if (violation_.empty()) violation_ = "at " + std::to_string(now_) + " ms: " + what;
}

}  // namespace hive::replication::testing
