#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "hive/v1/plan.pb.h"

namespace hive {

/// A plan's document whose steps are kept serialized, for they take ten times as much memory as messages. Grows only;
/// what it answers stays where it is as long as it lives. Not thread-safe while it grows.
class packed_plan {
 public:
  packed_plan() = default;
  explicit packed_plan(v1::PlanDocument document);

  /// Everything but the steps.
  [[nodiscard]] const v1::PlanDocument& head() const { return head_; }
  v1::PlanDocument& head() { return head_; }

  /// Likely mistakes in the plan's file that its document does not show. They are not sent to a node.
  [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
  std::vector<std::string>& warnings() { return warnings_; }
  /// Those of the warnings that are mere advice, because a correct plan gets them too.
  [[nodiscard]] const std::vector<std::string>& advice() const { return advice_; }
  std::vector<std::string>& advice() { return advice_; }

  void add(const v1::PlanStepSpec& step);
  /// The earlier form of step i stays in memory.
  void replace(std::size_t i, const v1::PlanStepSpec& step);
  [[nodiscard]] std::size_t size() const { return steps_.size(); }
  /// As they go into a message, without the bytes around each.
  [[nodiscard]] std::size_t step_bytes(std::size_t i) const { return steps_[i].size(); }
  [[nodiscard]] std::size_t step_bytes_total() const { return bytes_; }
  [[nodiscard]] v1::PlanStepSpec step(std::size_t i) const;
  /// The same into a message that is used for one after another, which takes half the time.
  void read_step(std::size_t i, v1::PlanStepSpec& into) const;
  /// Of step i.
  [[nodiscard]] std::string_view name(std::size_t i) const;

  /// All of it as one message.
  [[nodiscard]] v1::PlanDocument document() const;

 private:
  char* room_for(std::size_t bytes);

  v1::PlanDocument head_;
  std::vector<std::string> warnings_;
  std::vector<std::string> advice_;
  std::deque<std::string_view> steps_;  // in the blocks
  std::vector<std::unique_ptr<char[]>> blocks_;
  std::size_t left_ = 0;  // in the last block
  char* next_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace hive
