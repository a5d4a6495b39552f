#pragma once

#include <catch2/catch.hpp>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "core/queries/usage_lists.hpp"
#include "core/views/limit_usage.hpp"
#include "tests/core/admission/limit_fixture.hpp"

namespace hive::core {

/// What the lists of limits and queues say, read in pages of this size.
inline std::vector<v1::LimitView> all_limits(limit_fixture& hive, std::uint32_t page_size = 2) {
  hive.node_status();
  std::vector<v1::LimitView> found;
  v1::ListLimitsRequest request;
  request.set_limit(page_size);
  do {
    const auto page = list_limits(hive.tables, request, std::bind_front(&usage_summary::limits_after, &hive.usage));
    found.insert(found.end(), page->limits().begin(), page->limits().end());
    request.set_after_name(page->next_after_name());
  } while (!request.after_name().empty());
  return found;
}
inline std::vector<v1::QueueView> all_queues(limit_fixture& hive, std::uint32_t page_size = 2) {
  hive.node_status();
  std::vector<v1::QueueView> found;
  v1::ListQueuesRequest request;
  request.set_limit(page_size);
  do {
    const auto page = list_queues(hive.tables, request, std::bind_front(&usage_summary::queues_after, &hive.usage));
    found.insert(found.end(), page->queues().begin(), page->queues().end());
    request.set_after_name(page->next_after_name());
  } while (!request.after_name().empty());
  return found;
}

/// The lists, which come from memory, say what a count of the tables gives.
inline void check_usage_lists(limit_fixture& hive) {
  std::vector<std::string> listed;
  for (const v1::LimitView& one : all_limits(hive)) listed.push_back(one.ShortDebugString());
  const views::limit_usage usage{hive.tables};
  std::set<std::string> limits;
  std::map<std::string, views::key_usage> queues{{std::string{default_queue}, {}}};
  usage.settings().for_each_limit([&](const v1::Limit& set) { limits.insert(set.name()); });
  usage.settings().for_each_queue([&](const v1::Queue& set) { queues[set.name()]; });
  for (const auto& [row, counts] : usage.keys()) {
    if (is_limit_row(row)) limits.insert(limit_part(row));
    if (row.front() == '\0') queues[std::string{key_part(row)}] = counts;
  }
  std::vector<std::string> counted;
  for (const std::string& name : limits) {
    v1::GetLimitRequest request;
    request.set_name(name);
    counted.push_back(get_limit(hive.tables, request)->limit().ShortDebugString());
  }
  const auto describe = [](const v1::Queue& queue, std::uint64_t waiting, std::uint64_t running, bool has_oldest) {
    return queue.ShortDebugString() + " " + std::to_string(waiting) + " " + std::to_string(running) +
           (has_oldest ? " oldest" : "");
  };
  for (const v1::QueueView& one : all_queues(hive))
    listed.push_back(describe(one.queue(), one.waiting(), one.running(), one.oldest_queued_unix_ms() != 0));
  for (const auto& [name, counts] : queues) {
    const v1::Queue* const set = usage.settings().queue(name);
    v1::Queue queue = set != nullptr ? *set : v1::Queue{};
    queue.set_name(name);
    counted.push_back(describe(queue, counts.waiting, counts.used, counts.waiting != 0));
  }
  CHECK(listed == counted);
}

}  // namespace hive::core
