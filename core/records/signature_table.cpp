#include "core/records/signature_table.hpp"

#include <algorithm>

#include "base/worker_features.hpp"
#include "core/records/step_limits.hpp"
#include "core/tables/keys.hpp"
#include "core/tables/scans.hpp"

namespace hive::core {
namespace {

// Length first, so that no text can imitate another field.
void add_text(std::string& to, const std::string& text) {
  to += key{}.u32(static_cast<std::uint32_t>(text.size())).view();
  to += text;
}

bool needs_files(const v1::Signature& signature) { return signature.needs_files(); }
bool needs_files(const v1::TaskSpec& spec) {
  return !spec.files().empty() || !spec.input_files().empty() || !spec.outputs().empty();
}

void add_needs(std::string& to, const v1::WorkerNeeds& needs) {
  constexpr std::uint32_t needs_mark = 0xFFFFFFF0;
  to += key{}.u32(needs_mark).view();
  add_text(to, needs.SerializeAsString());
}
void add_needs(std::string& to, const v1::TaskSpec& spec) {
  if (has_worker_needs(spec)) add_needs(to, needs_of(spec));
}
void add_needs(std::string& to, const v1::Signature& signature) {
  if (signature.has_needs()) add_needs(to, signature.needs());
}

bool is_waking(const v1::Signature& signature) { return signature.is_waking(); }
bool is_waking(const v1::TaskSpec& /*spec*/) { return false; }

void add_run_needs(std::string& /*to*/, const v1::TaskSpec& /*spec*/) {}
void add_run_needs(std::string& to, const v1::Signature& signature) {
  if (signature.journal_level() == 0 && signature.version().empty()) return;
  constexpr std::uint32_t run_mark = 0xFFFFFFD0;
  to += key{}.u32(run_mark).u32(signature.journal_level()).view();
  add_text(to, signature.version());
}

const auto& features_of(const v1::Signature& signature) { return signature.worker_features(); }
std::vector<std::string> features_of(const v1::TaskSpec& spec) { return needed_worker_features(spec); }

template <class Source>
std::string canonical_of(const Source& source) {
  std::string bytes;
  bytes.reserve(64);
  add_text(bytes, source.type());
  bytes += key{}.u32(static_cast<std::uint32_t>(source.required_capabilities_size())).view();
  for (const auto& capability : source.required_capabilities()) add_text(bytes, capability);
  for (const auto& label : source.worker_selector()) {
    add_text(bytes, label.key());
    add_text(bytes, label.value());
  }
  // No text is as long as these marks say.
  constexpr std::uint32_t queue_mark = 0xFFFFFFFF;
  if (!source.queue().empty()) {
    bytes += key{}.u32(queue_mark).view();
    add_text(bytes, source.queue());
  }
  constexpr std::uint32_t files_mark = 0xFFFFFFFA;
  if (needs_files(source)) bytes += key{}.u32(files_mark).view();
  constexpr std::uint32_t waking_mark = 0xFFFFFFE0;
  if (is_waking(source)) bytes += key{}.u32(waking_mark).view();
  constexpr std::uint32_t feature_mark = 0xFFFFFFB0;
  for (const std::string& name : features_of(source)) add_text(bytes.append(key{}.u32(feature_mark).view()), name);
  add_run_needs(bytes, source);
  add_needs(bytes, source);
  return bytes;
}

/// What stands behind the rest in the bytes of one with limits.
void add_limits(std::string& bytes, const v1::Signature& source) {
  constexpr std::uint32_t limits_mark = 0xFFFFFFFE;
  constexpr std::uint32_t fairness_mark = 0xFFFFFFFD;
  constexpr std::uint32_t holds_mark = 0xFFFFFFFC;
  constexpr std::uint32_t plan_mark = 0xFFFFFFFB;
  constexpr std::uint32_t kept_mark = 0xFFFFFFC0;
  if (!source.limits().empty()) bytes += key{}.u32(limits_mark).view();
  for (const auto& limit : source.limits()) {
    add_text(bytes, limit.name());
    add_text(bytes, limit.key());
    bytes += key{}.u32(limit.units()).view();
  }
  if (source.has_fairness()) {
    bytes += key{}.u32(fairness_mark).u32(source.fairness().weight()).view();
    add_text(bytes, source.fairness().key());
  }
  if (!source.holds().empty()) bytes += key{}.u32(holds_mark).view();
  for (const std::string& hold : source.holds()) add_text(bytes, hold);
  if (source.plan_id() != 0) bytes += key{}.u32(plan_mark).u64(source.plan_id()).view();
  if (source.has_kept_units()) bytes += key{}.u32(kept_mark).view();
}

/// Of all its keys together.
std::uint32_t units_of(const v1::Signature& signature, const std::string& limit) {
  std::uint32_t units = 0;
  for (const auto& use : signature.limits()) units += use.name() == limit ? use.units() : 0;
  return units;
}

void list_turns(turn_index& index, const signature_table::entry& beside) {
  const std::uint32_t id = beside.record.id();
  turn_index::listing wanted;
  if (beside.has_room) {
    wanted = {first_of(beside.limited), first_of(beside.turns)};
    if (beside.first && (!wanted.unkeyed || *beside.first < wanted.unkeyed->place))
      wanted.unkeyed = {*beside.first, id};
  }
  index.list(id, wanted);
  if (beside.listed.has_request && beside.listed.head) {
    index.requests.insert(id);
  } else {
    index.requests.erase(id);
  }
}

/// Of those with limits; as many stay without tasks, so that the next task of the same key need not make one anew.
constexpr std::size_t idle_limited_max = 1'000;

}  // namespace

std::string signature_table::canonical(const v1::TaskSpec& spec) { return canonical_of(spec); }

std::optional<std::uint32_t> signature_table::find(const std::string& canonical) const {
  const auto found = ids_.find(canonical);
  if (found == ids_.end()) return std::nullopt;
  return found->second;
}

bool signature_table::has_tasks(const std::string& canonical) const {
  const auto known = find(canonical);
  return known && !idle_.contains(*known);
}

std::uint32_t signature_table::intern(const v1::TaskSpec& spec, std::uint32_t count_max, counter_table& counters,
                                      table_transaction& tables, bool& is_new) {
  std::string bytes = canonical(spec);
  is_new = false;
  if (const auto known = find(bytes)) return *known;
  is_new = true;
  v1::Signature record;
  record.set_type(spec.type());
  *record.mutable_required_capabilities() = spec.required_capabilities();
  *record.mutable_worker_selector() = spec.worker_selector();
  record.set_queue(spec.queue());
  record.set_needs_files(needs_files(spec));
  for (const std::string& name : needed_worker_features(spec)) record.add_worker_features(name);
  if (has_worker_needs(spec)) *record.mutable_needs() = needs_of(spec);
  return add(std::move(record), std::move(bytes), count_max, counters, tables);
}

std::uint32_t signature_table::intern_changed(v1::Signature record, std::uint32_t count_max, counter_table& counters,
                                              table_transaction& tables, bool& is_new) {
  std::string bytes = canonical_of(record);
  const auto known = find(bytes);
  is_new = !known;
  return known ? *known : add(std::move(record), std::move(bytes), count_max, counters, tables);
}

std::uint32_t signature_table::add(v1::Signature record, std::string canonical, std::uint32_t count_max,
                                   counter_table& counters, table_transaction& tables) {
  record.set_id(size() + 1);
  if (without_limits_ >= count_max && !idle_.empty()) {
    record.set_id(*idle_.begin());
    give_up(change(record.id()), counters);
  }
  tables.put(table::signature, key{}.u32(record.id()), record.SerializeAsString());
  const std::uint32_t id = record.id();
  put(std::move(record), std::move(canonical), counters, tables);
  return id;
}

std::uint32_t signature_table::intern_limited(std::uint32_t id, const v1::TaskSpec& spec,
                                              const std::vector<std::string>& holds, const v1::Signature* plan,
                                              bool has_kept_units, counter_table& counters, table_transaction& tables) {
  v1::Signature record = at(id).record;
  record.set_worker_signature_id(id);
  record.set_has_kept_units(has_kept_units);
  *record.mutable_limits() = spec.limits();
  if (spec.has_fairness()) *record.mutable_fairness() = spec.fairness();
  record.mutable_holds()->Add(holds.begin(), holds.end());
  if (plan != nullptr) {
    record.set_plan_id(spec.plan_id());
    *record.mutable_plan_limits() = plan->limits();
    *record.mutable_limits() = limits_within_plan(spec.limits(), plan->limits());
  }
  std::string bytes = canonical_of(record);
  add_limits(bytes, record);
  const auto known = find(bytes);
  // The one beside it may have got another number since this one had tasks.
  if (known && at(*known).record.worker_signature_id() == id) return *known;
  record.set_id(known ? *known : size() + 1);
  if (!known && idle_limited_.size() >= idle_limited_max) record.set_id(*idle_limited_.begin());
  if (record.id() <= size()) give_up(change(record.id()), counters);
  tables.put(table::signature, key{}.u32(record.id()), record.SerializeAsString());
  const std::uint32_t made = record.id();
  put(std::move(record), std::move(bytes), counters, tables);
  return made;
}

void signature_table::count_task(std::uint32_t id, std::int64_t delta, counter_table& counters) {
  const entry& counted = at(id);
  const bool had_tasks = counted.tasks->value != 0;
  counters.add(*counted.tasks, delta);
  if (had_tasks == (counted.tasks->value != 0)) return;
  if (counted.has_limits()) {
    std::uint32_t& in_use = change(counted.record.worker_signature_id()).limited_in_use;
    in_use += had_tasks ? -1U : 1U;
    note_use(counted.record.worker_signature_id());
  }
  note_use(id);
}

/// Whether its number may be given to another one.
void signature_table::note_use(std::uint32_t id) {
  const entry& one = at(id);
  auto& idle = one.has_limits() ? idle_limited_ : idle_;
  if (one.tasks->value == 0 && one.limited_in_use == 0) {
    idle.insert(id);
  } else {
    idle.erase(id);
  }
}

bool signature_table::entry::find_room() const {
  const bool exempt = is_exempt();
  return !is_paused && std::all_of(asks.begin() + (has_limits() ? 1 : 0), asks.end(), [&](const ask& one) {
    return one.key->has_room(one.units, exempt, record.is_waking());
  });
}

bool signature_table::entry::is_exempt() const {
  return record.plan_id() != 0 || record.has_kept_units() ||
         std::any_of(asks.begin(), asks.end(),
                     [this](const ask& one) { return one.key->reserved_signature == record.id(); });
}

std::uint32_t signature_table::entry::full_units(std::size_t index) const {
  const bool is_limit = index >= 1 && index <= static_cast<std::size_t>(record.limits_size());
  if (is_limit) return record.limits(static_cast<int>(index) - 1).units();
  const std::string& row = asks[index].key->row;
  return row.front() == total_mark ? units_of(record, limit_part(row).substr(1)) : 1;
}

void signature_table::entry::apply_loans() {
  if (loans.empty()) return;
  for (std::size_t i = 0; i < asks.size(); ++i) asks[i].units = full_units(i);
  for (const loan& one : loans) {
    const v1::LimitUse& use = record.limits(one.limit);
    const std::uint32_t borrowed = use.units() - units_beyond_loan(use.units(), one.units, one.key->used);
    asks[static_cast<std::size_t>(one.limit) + 1].units -= borrowed;
    const std::string total = total_row(use.name());
    for (ask& other : asks) other.units -= other.key->row == total ? borrowed : 0;
  }
}

std::optional<ready_head> signature_table::entry::find_head() const {
  if (!has_room) return std::nullopt;
  std::optional<ready_head> head;
  if (first) head = ready_head{*first, record.id()};
  for (const std::set<ready_head>* lines : {&limited, &fairs}) {
    if (!lines->empty() && (!head || *lines->begin() < *head)) head = *lines->begin();
  }
  return head;
}

bool signature_table::entry::find_hold(const limit_table& limits) const {
  return limits.hold_of_type(record.type()) != nullptr ||
         std::any_of(record.holds().begin(), record.holds().end(),
                     [&](const std::string& name) { return limits.hold(name) != nullptr; });
}

const signature_table::ask& signature_table::entry::find_obstacle() const {
  const bool exempt = is_exempt();
  const auto full = std::find_if(asks.begin() + 1, asks.end(), [&](const ask& one) {
    return !one.key->has_room(one.units, exempt, record.is_waking());
  });
  if (full != asks.end()) return *full;
  // When another key fills, that is noticed only at the next offer; so choose the key where most would be missed.
  const auto sharers = [](const ask& one) {
    return one.key->bounds.max_running != 0 || one.key->bounds.interval_us != 0 ? one.key->references : 0;
  };
  return *std::max_element(asks.begin() + 1, asks.end(),
                           [&](const ask& left, const ask& right) { return sharers(left) < sharers(right); });
}

namespace {

/// Not inline: at() runs some 30 times for each task.
[[noreturn, gnu::noinline]] void throw_no_signature(std::uint32_t id) {
  throw broken_invariant{"signature " + std::to_string(id) + " does not exist"};
}

}  // namespace

const signature_table::entry& signature_table::at(std::uint32_t id) const {
  if (id == 0 || id > entries_.size()) throw_no_signature(id);
  ++visits_;
  return entries_[id - 1];
}

signature_table::entry& signature_table::change(std::uint32_t id) {
  static_cast<void>(at(id));
  return entries_[id - 1];
}

void signature_table::note_listing(const entry& one, bool is_listed) {
  const std::uint32_t id = one.record.id();
  if (!is_listed) {
    newly_listed_.erase(id);
    preferring_.erase(id);
    return;
  }
  const bool prefers = !one.record.needs().prefer().empty() || one.record.needs().preferred_worker_id() != 0;
  if (prefers) preferring_.insert(id);
  if (prefers || one.listed.has_request) newly_listed_.insert(id);
}

void signature_table::apply_changes() {
  for (entry* const one : changed_) {
    one->is_changed = false;
    auto head = one->find_head();
    if (head) head->signature = one->record.id();
    if (one->record.has_needs() && head.has_value() != one->listed.head.has_value())
      note_listing(*one, head.has_value());
    index_.list(one->queue(), one->listed, head);
    if (auto& turns = one->unkeyed->rivals->turns) list_turns(*turns, *one);
    const auto own = static_cast<std::uint64_t>(one->ready->value);
    const std::uint64_t held_up = one->limited_queued + (one->has_room ? 0 - one->limited_ready : own);
    if (held_up == one->held_up) continue;
    held_up_[one->record.type()] += held_up - one->held_up;
    one->held_up = held_up;
    changed_types_.insert(one->record.type());
  }
  changed_.clear();
}

const ready_index& signature_table::current_index() {
  apply_changes();
  return index_;
}

usage_changes signature_table::take_usage() {
  apply_changes();
  usage_changes changes;
  changes.is_complete = !std::exchange(is_usage_taken_, true);
  limits_.take_usage(changes);
  // Their signatures count all shelved tasks as held up.
  for (const auto& [type, delta] : shelves_.take_startable_changes()) {
    held_up_[type] -= delta;
    changed_types_.insert(type);
  }
  for (const std::string& type : std::exchange(changed_types_, {})) {
    changes.held_up.emplace_back(type, held_up_[type]);
    if (changes.held_up.back().second == 0) held_up_.erase(type);
  }
  return changes;
}

void signature_table::clear() {
  index_ = {};
  shelves_ = {};
  changed_.clear();
  newly_listed_.clear();
  preferring_.clear();
  held_up_.clear();
  changed_types_.clear();
  is_usage_taken_ = false;
  entries_.clear();
  ids_.clear();
  idle_.clear();
  idle_limited_.clear();
  without_limits_ = 0;
  limits_.clear();
}

void signature_table::load(const table_reader& tables, counter_table& counters) {
  clear();
  limits_.load(tables);
  tables.scan(table::signature, {}, [&](std::string_view, std::string_view value) {
    v1::Signature record;
    if (!record.ParseFromArray(value.data(), static_cast<int>(value.size())) || record.id() != size() + 1) {
      throw table_error(errc::data_loss, "signature " + std::to_string(size() + 1) + " cannot be read");
    }
    std::string bytes = canonical_of(record);
    add_limits(bytes, record);
    put(std::move(record), std::move(bytes), counters, tables);
    return true;
  });
  for (const entry& one : entries_) {
    if (one.has_limits() && one.tasks->value != 0) ++change(one.record.worker_signature_id()).limited_in_use;
  }
  for (std::uint32_t id = 1; id <= size(); ++id) note_use(id);
}

void signature_table::put(v1::Signature record, std::string canonical, counter_table& counters,
                          const table_reader& tables) {
  const std::uint32_t id = record.id();
  entry& added = id > size() ? entries_.emplace_back() : change(id);
  added.ready = &counters.pin(key{}.bytes("r").u32(id));
  added.tasks = &counters.pin(key{}.bytes("s").u32(id));
  for (std::size_t state = 0; state < task_state_count; ++state) {
    added.by_state[state] = &counters.pin(key{}.bytes("t").u8(static_cast<std::uint8_t>(state)).bytes(record.type()));
  }
  const auto ask_for = [&](const std::string& row, std::uint32_t units, bool is_told) -> limited_key& {
    limited_key& asked = limits_.join(tables, row);
    if (is_told) asked.signatures.insert(id);
    asked.units_max = std::max(asked.units_max, units);
    added.asks.push_back({&asked, units});
    return asked;
  };
  // A queue tells those without limits, which tell the others; limits know who stands in line.
  ask_for(queue_row(record.queue()), 1, record.worker_signature_id() == 0);
  for (const auto& limit : record.limits())
    ask_for(key_row(limit.name(), limit.key()), record.has_kept_units() ? 0 : limit.units(), false);
  for (const std::string& hold : record.holds()) ask_for(hold_row(hold), 1, false);
  if (record.has_fairness()) added.fair = &ask_for(fair_row(record.queue(), record.fairness().key()), 1, false);
  added.unkeyed = &limits_.join(tables, fair_row(record.queue(), {}));
  for (int i = 0; i < record.limits_size(); ++i) {
    const std::uint32_t lent = units_held(record.plan_limits(), record.limits(i));
    if (lent == 0 || record.has_kept_units()) continue;
    added.loans.push_back({&limits_.join(tables, loan_row(record.plan_id(), record.limits(i))), i, lent});
    added.loans.back().key->signatures.insert(id);
  }
  if (record.worker_signature_id() == 0) added.needs = parse_requests(record.needs());
  added.listed.has_request = !added.needs.empty();
  added.record = std::move(record);
  if (!added.has_limits()) {
    ++without_limits_;
    added.is_paused = limits_.hold_of_type(added.record.type()) != nullptr;
  }
  if (added.fair != nullptr) added.is_kept = added.find_hold(limits_);
  std::string limit;
  for (const auto& use : added.record.limits()) {  // sorted by name
    const auto* const set = use.name() == limit ? nullptr : limits_.limit(use.name());
    if (set != nullptr && set->total() != 0) ask_for_total(id, use.name(), tables);
    limit = use.name();
  }
  added.apply_loans();
  added.has_room = added.has_limits() || added.find_room();
  note_use(id);
  ids_.emplace(std::move(canonical), id);
}

void signature_table::ask_for_total(std::uint32_t id, const std::string& limit, const table_reader& tables) {
  entry& one = change(id);
  const std::uint32_t units = units_of(one.record, limit);
  if (units == 0) return;
  limited_key& total = limits_.join(tables, total_row(limit));
  total.units_max = std::max(total.units_max, units);
  one.asks.push_back({&total, one.record.has_kept_units() ? 0 : units});
  one.apply_loans();
}

void signature_table::forget_total(std::uint32_t id, const std::string& limit) {
  entry& one = change(id);
  const std::string row = total_row(limit);
  const auto total =
      std::find_if(one.asks.begin(), one.asks.end(), [&](const ask& asked) { return asked.key->row == row; });
  if (total == one.asks.end()) return;
  limits_.leave(*total->key, id);
  one.asks.erase(total);
}

/// It has no tasks.
void signature_table::give_up(entry& old, counter_table& counters) {
  if (old.is_changed) apply_changes();  // takes it out of the index
  std::string bytes = canonical_of(old.record);
  add_limits(bytes, old.record);
  ids_.erase(bytes);
  for (const ask& one : old.asks) limits_.leave(*one.key, old.record.id());
  for (const loan& one : old.loans) limits_.leave(*one.key, old.record.id());
  limits_.leave(*old.unkeyed, old.record.id());
  counters.unpin(*old.ready);
  counters.unpin(*old.tasks);
  for (counter_table::cell* counter : old.by_state) counters.unpin(*counter);
  (old.has_limits() ? idle_limited_ : idle_).erase(old.record.id());
  if (!old.has_limits()) --without_limits_;
  old = {};
}

}  // namespace hive::core
