#include "tests/core/model/limit_model.hpp"

#include <algorithm>

#include "tests/core/model/task_model.hpp"

namespace hive::test {
namespace {

std::int64_t interval_us(const v1::Rate& rate) { return rate.count() == 0 ? 0 : rate.per_ms() * 1000 / rate.count(); }

/// Before the name of a limit: all its keys together.
const std::string total_mark{'\2'};

/// How early a unit may be taken: 10 ms, or as many as may come at once.
std::int64_t ahead_us(const v1::Rate& rate) {
  return std::max<std::int64_t>(10'000, (std::max<std::int64_t>(rate.burst(), 1) - 1) * interval_us(rate));
}

}  // namespace

std::vector<std::pair<limit_name, std::uint32_t>> limit_model::asks_of(const v1::TaskSpec& spec) {
  std::vector<std::pair<limit_name, std::uint32_t>> asks{{{"", spec.queue().empty() ? "default" : spec.queue()}, 1}};
  std::map<std::string, std::uint32_t> totals;
  for (const auto& limit : spec.limits()) {
    asks.push_back({{limit.name(), limit.key()}, limit.units()});
    totals[limit.name()] += limit.units();
  }
  for (const auto& [name, units] : totals) asks.push_back({{total_mark + name, ""}, units});
  return asks;
}

limit_model::settings limit_model::settings_of(const limit_name& name) const {
  if (name.first.empty()) {
    const auto queue = queues_.find(name.second);
    if (queue == queues_.end()) return {};
    return {queue->second.max_running(), queue->second.rate(), queue->second.is_paused()};
  }
  if (name.first.starts_with(total_mark)) {
    const auto limit = limits_.find(name.first.substr(1));
    return {limit == limits_.end() ? 0 : limit->second.total(), {}};
  }
  const auto limit = limits_.find(name.first);
  if (limit == limits_.end()) return {};
  for (const auto& own : limit->second.keys()) {
    if (own.key() == name.second) return {own.max_running(), own.rate()};
  }
  return {limit->second.max_running(), limit->second.rate()};
}

std::uint32_t limit_model::total_of(const std::string& limit) const {
  return settings_of({total_mark + limit, ""}).max_running;
}

bool limit_model::has_room(const v1::TaskSpec& spec, const std::map<limit_name, std::uint64_t>& used, bool is_waking,
                           bool has_kept_units) const {
  if (is_held(spec)) return false;
  for (const auto& [name, units] : asks_of(spec)) {
    const auto set = settings_of(name);
    const auto held = used.find(name);
    const auto known = keys_.find(name);
    const std::uint64_t after = (held == used.end() ? 0 : held->second) + units;
    const bool needs_units = name.first.empty() || !has_kept_units;
    if (set.is_paused || (needs_units && set.max_running != 0 && after > set.max_running)) return false;
    if (known != keys_.end() && (is_waking ? known->second.held_until : known->second.opens) != 0) return false;
  }
  return true;
}

bool limit_model::can_ever_fit(const v1::TaskSpec& spec) const {
  for (const auto& [name, units] : asks_of(spec)) {
    const auto set = settings_of(name);
    if (name.first.empty()) continue;  // a queue
    if (set.max_running != 0 && units > set.max_running) return false;
    if (set.rate.count() != 0 && units > std::max<std::uint32_t>(1, set.rate.burst())) return false;
  }
  return true;
}

void limit_model::settle(const limit_name& name, std::int64_t now) {
  auto& key = keys_[name];
  const auto rate = settings_of(name).rate;
  if (key.held_until <= now) key.held_until = 0;
  if (rate.count() == 0) key.next_us = 0;
  key.opens = key.held_until;
  const auto free_us = key.next_us - ahead_us(rate);
  if (rate.count() != 0 && free_us > now * 1000) key.opens = std::max(key.opens, (free_us + 999) / 1000);
}

void limit_model::settle_all(const std::function<bool(const limit_name&)>& is_wanted, std::int64_t now) {
  for (const auto& [name, key] : std::map{keys_}) {
    if (is_wanted(name)) settle(name, now);
  }
}

void limit_model::spend(const v1::TaskSpec& spec, std::int64_t now, bool is_waking) {
  for (const auto& [name, units] : asks_of(spec)) {
    const auto rate = settings_of(name).rate;
    if (rate.count() == 0) continue;
    auto& key = keys_[name];
    key.next_us = std::max(key.next_us, now * 1000) + (is_waking ? 0 : interval_us(rate) * units);
    settle(name, now);
  }
}

void limit_model::refund(const v1::TaskSpec& spec, std::int64_t now) {
  for (const auto& [name, units] : asks_of(spec)) {
    const auto rate = settings_of(name).rate;
    if (rate.count() == 0) continue;
    auto& key = keys_[name];
    key.next_us = std::max<std::int64_t>(0, key.next_us - interval_us(rate) * units);
    settle(name, now);
  }
}

void limit_model::hold(const limit_name& name, std::int64_t until, std::int64_t now) {
  auto& key = keys_[name];
  key.held_until = until == 0 ? 0 : std::max(key.held_until, until);
  settle(name, now);
}

void limit_model::tick(std::int64_t now) {
  for (const auto& [name, key] : std::map{keys_}) {
    if (key.opens != 0 && key.opens <= now) settle(name, now);
  }
}

void limit_model::apply_new_rates(const limit_model& before, std::int64_t now) {
  for (auto& [name, key] : keys_) {
    const v1::Rate from = before.settings_of(name).rate;
    const v1::Rate to = settings_of(name).rate;
    const std::int64_t burst = std::max(1U, to.burst());
    const bool is_same = interval_us(from) == interval_us(to) && std::max(1U, from.burst()) == burst;
    if (is_same || from.count() == 0 || key.next_us <= now * 1000) continue;
    const std::int64_t owed_128ths = ((key.next_us - now * 1000) * 128 + interval_us(from) - 1) / interval_us(from);
    key.next_us = now * 1000 + std::min(owed_128ths, burst * 128) * interval_us(to) / 128;
    settle(name, now);
  }
}

void limit_model::set_limit(const v1::Limit& limit, std::int64_t now) {
  limits_[limit.name()] = limit;
  settle_all([&](const limit_name& one) { return one.first == limit.name(); }, now);
}

bool limit_model::delete_limit(const std::string& name, std::int64_t now) {
  const bool was_set = limits_.erase(name) != 0;
  if (was_set) settle_all([&](const limit_name& one) { return one.first == name; }, now);
  return was_set;
}

void limit_model::set_queue(const v1::Queue& queue, std::int64_t now) {
  const bool is_paused = queues_[queue.name()].is_paused();
  queues_[queue.name()] = queue;
  queues_[queue.name()].set_is_paused(is_paused);
  settle({"", queue.name()}, now);
}

bool limit_model::pause_queue(const std::string& name, bool is_paused, std::int64_t now) {
  const auto queue = queues_.find(name);
  if ((queue != queues_.end() && queue->second.is_paused()) == is_paused) return false;
  queues_[name].set_is_paused(is_paused);
  if (!is_paused) released_["queue:" + name] = now;
  settle({"", name}, now);
  return true;
}

bool limit_model::delete_queue(const std::string& name, std::int64_t now) {
  const bool was_set = queues_.erase(name) != 0;
  if (was_set) settle({"", name}, now);
  return was_set;
}

bool limit_model::hold(const std::string& name, bool is_held, std::int64_t now) {
  if (name.starts_with("queue:")) return pause_queue(name.substr(6), is_held, now);
  if (is_held) return holds_.insert(name).second;
  if (holds_.erase(name) == 0) return false;
  released_[name] = now;
  return true;
}

bool limit_model::is_known(const std::string& hold) const {
  return hold.starts_with("queue:") || holds_.contains(hold) || released_.contains(hold);
}

std::vector<std::string> limit_model::holds_of(const v1::TaskSpec& spec) {
  std::vector<std::string> names{"type:" + spec.type()};
  for (const auto& label : spec.labels()) names.push_back("label:" + label.key() + "=" + label.value());
  return names;
}

bool limit_model::is_held(const v1::TaskSpec& spec) const {
  const auto names = holds_of(spec);
  return std::any_of(names.begin(), names.end(), [this](const std::string& name) { return holds_.contains(name); });
}

std::optional<std::int64_t> limit_model::waits_since(const v1::TaskSpec& spec, std::int64_t queued) const {
  const std::string queue = spec.queue().empty() ? "default" : spec.queue();
  if (is_held(spec) || settings_of({"", queue}).is_paused) return std::nullopt;
  auto names = holds_of(spec);
  names.push_back("queue:" + queue);
  for (const std::string& name : names) {
    const auto released = released_.find(name);
    if (released != released_.end()) queued = std::max(queued, released->second);
  }
  return queued;
}

// ---- as commands of the whole model

std::map<limit_name, std::uint64_t> task_model::used() const {
  std::map<limit_name, std::uint64_t> used;
  for (const auto& [id, task] : tasks_) {
    const bool is_held = task.state == v1::TASK_STATE_LEASED || task.state == v1::TASK_STATE_RUNNING;
    if (task.is_parent) continue;
    for (const auto& [name, units] : limit_model::asks_of(task.spec)) {
      if (is_held || (task.has_kept_units && !name.first.empty())) used[name] += units;
    }
  }
  for (const model_lingering& one : lingering_) {
    for (const auto& [name, units] : limit_model::asks_of(one.spec)) used[name] += units;
  }
  return used;
}

void task_model::linger(std::uint64_t id) {
  const model_task& task = tasks_.at(id);
  bool is_bounded = has_request(task.spec);
  for (const auto& asked : limit_model::asks_of(task.spec))
    is_bounded = is_bounded || limits_and_queues_.settings_of(asked.first).max_running != 0;
  if (!is_bounded) return;
  abandon(id);
  lingering_.push_back({task.spec, id, task.worker, task.attempt, now_ + limits_.cancel_grace_ms});
  arm(lingering_.back().due, core::timer_kind::cancel_grace, id);
}

bool task_model::end_lingering(std::uint64_t worker, std::uint64_t id, std::uint32_t attempt) {
  const auto count = std::erase_if(lingering_, [&](const model_lingering& one) {
    return one.worker == worker && one.task == id && one.attempt == attempt;
  });
  if (count != 0) release_abandoned(worker, id, attempt);
  return count != 0;
}

expectation task_model::limit_command(const v1::Command& command) {
  expectation answer;
  const auto refuse = [&answer](errc code) {
    answer.code = code;
    return answer;
  };
  const limit_model before = limits_and_queues_;
  if (command.has_set_limit()) {
    if (command.set_limit().limit().name().empty()) return refuse(errc::invalid_argument);
    limits_and_queues_.set_limit(command.set_limit().limit(), now_);
  } else if (command.has_delete_limit()) {
    if (!limits_and_queues_.delete_limit(command.delete_limit().name(), now_)) return refuse(errc::not_found);
  } else if (command.has_hold_limit()) {
    const auto& hold = command.hold_limit();
    limits_and_queues_.hold({hold.name(), hold.key()}, hold.duration_ms() == 0 ? 0 : now_ + hold.duration_ms(), now_);
  } else if (command.has_set_queue()) {
    if (command.set_queue().queue().name().empty()) return refuse(errc::invalid_argument);
    limits_and_queues_.set_queue(command.set_queue().queue(), now_);
  } else if (command.has_pause_queue()) {
    const v1::PauseQueue& pause = command.pause_queue();
    answer.is_replay = !limits_and_queues_.pause_queue(pause.name(), pause.is_paused(), now_);
  } else if (command.has_hold_tasks()) {
    const v1::HoldTasks& hold = command.hold_tasks();
    if (!hold.is_held() && !limits_and_queues_.is_known(hold.name())) return refuse(errc::not_found);
    answer.is_replay = !limits_and_queues_.hold(hold.name(), hold.is_held(), now_);
  } else if (limits_and_queues_.settings_of({"", command.delete_queue().name()}).is_paused) {
    return refuse(errc::failed_precondition);
  } else if (!limits_and_queues_.delete_queue(command.delete_queue().name(), now_)) {
    return refuse(errc::not_found);
  }
  limits_and_queues_.apply_new_rates(before, now_);
  return answer;
}

}  // namespace hive::test
