#include "actors/plans/plan_upload_table.hpp"

#include <string>

namespace hive {

result<std::optional<uploaded_plan>> plan_upload_table::add(v1::UploadPlanPartRequest&& part, time_point now) {
  expire(now);
  if (part.upload_id() == 0) return error{errc::invalid_argument, "must be a random number, not 0", "upload_id"};
  if (part.part() == 0) {
    uploads_.erase(part.upload_id());
    if (uploads_.size() >= limits_.uploads_max) {
      return error{
          errc::resource_exhausted,
          "this node accepts at most " + std::to_string(limits_.uploads_max) + " plan uploads at a time; try again",
          ""};
    }
    uploads_[part.upload_id()].plan.request = std::move(*part.mutable_head());
    uploads_[part.upload_id()].plan.request.mutable_document()->clear_steps();
  }
  const auto entry = uploads_.find(part.upload_id());
  if (entry == uploads_.end()) {
    return error{errc::failed_precondition, "no such upload (it expired, or the node was restarted): start with part 0",
                 "upload_id"};
  }
  auto& target = entry->second;
  if (part.part() > target.next_part) {
    return error{errc::failed_precondition,
                 "part " + std::to_string(part.part()) + " came before part " + std::to_string(target.next_part),
                 "part"};
  }
  target.touched = now;
  if (part.part() == target.next_part) {
    if (part.continues_last_step() && (part.steps().empty() || !target.last_step)) {
      return error{errc::invalid_argument, "there is no previous step to continue", "continues_last_step"};
    }
    ++target.next_part;
    target.bytes += part.ByteSizeLong();
    packed_plan& steps = target.plan.steps;
    const auto step_count = steps.size() + (target.last_step ? 1U : 0U) + static_cast<std::size_t>(part.steps_size()) -
                            static_cast<std::size_t>(part.continues_last_step());
    if (target.bytes > limits_.upload_bytes_max || step_count > limits_.steps_max) {
      const bool is_bytes = target.bytes > limits_.upload_bytes_max;
      uploads_.erase(entry);
      // Not resource_exhausted: it would be no smaller the next time.
      return error{errc::invalid_argument,
                   is_bytes ? "the plan is larger than " + std::to_string(limits_.upload_bytes_max) + " bytes"
                            : "the plan has more than " + std::to_string(limits_.steps_max) + " steps",
                   "steps"};
    }
    int first = 0;
    if (part.continues_last_step()) {
      auto& needs = *target.last_step->mutable_needs();
      needs.Reserve(needs.size() + part.steps(0).needs_size());
      for (auto& need : *part.mutable_steps(0)->mutable_needs()) *needs.Add() = std::move(need);
      first = 1;
    }
    for (int i = first; i < part.steps_size(); ++i) {
      if (target.last_step) steps.add(*target.last_step);
      target.last_step = std::move(*part.mutable_steps(i));
    }
  }
  if (!part.is_last()) return std::optional<uploaded_plan>{};
  if (target.last_step) target.plan.steps.add(*target.last_step);
  std::optional<uploaded_plan> whole{std::move(target.plan)};
  uploads_.erase(entry);
  return whole;
}

std::uint32_t plan_upload_table::next_part(std::uint64_t upload_id) const {
  const auto entry = uploads_.find(upload_id);
  return entry == uploads_.end() ? 0 : entry->second.next_part;
}

void plan_upload_table::expire(time_point now) {
  for (auto entry = uploads_.begin(); entry != uploads_.end();) {
    entry = now - entry->second.touched > limits_.silence_max ? uploads_.erase(entry) : std::next(entry);
  }
}

}  // namespace hive
