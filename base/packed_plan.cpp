#include "base/packed_plan.hpp"

#include <cstdint>
#include <utility>

namespace hive {
namespace {

constexpr std::size_t block_bytes = 1 << 20;
constexpr std::uint8_t name_tag = (1U << 3U) | 2U;  // field 1, a text

}  // namespace

packed_plan::packed_plan(v1::PlanDocument document) {
  for (const auto& step : document.steps()) add(step);
  document.clear_steps();
  head_ = std::move(document);
}

char* packed_plan::room_for(std::size_t bytes) {
  if (bytes > left_) {
    left_ = bytes > block_bytes ? bytes : block_bytes;
    blocks_.push_back(std::make_unique_for_overwrite<char[]>(left_));
    next_ = blocks_.back().get();
  }
  char* const room = next_;
  next_ += bytes;
  left_ -= bytes;
  return room;
}

void packed_plan::add(const v1::PlanStepSpec& step) {
  const std::size_t bytes = step.ByteSizeLong();
  char* const room = room_for(bytes);
  step.SerializeToArray(room, static_cast<int>(bytes));
  steps_.emplace_back(room, bytes);
  bytes_ += bytes;
}

void packed_plan::replace(std::size_t i, const v1::PlanStepSpec& step) {
  add(step);
  bytes_ -= steps_[i].size();
  steps_[i] = steps_.back();
  steps_.pop_back();
}

v1::PlanStepSpec packed_plan::step(std::size_t i) const {
  v1::PlanStepSpec made;
  read_step(i, made);
  return made;
}

void packed_plan::read_step(std::size_t i, v1::PlanStepSpec& into) const {
  into.ParseFromArray(steps_[i].data(), static_cast<int>(steps_[i].size()));
}

std::string_view packed_plan::name(std::size_t i) const {
  // Fields are written in the order of their numbers, and the name has the first.
  std::string_view rest = steps_[i];
  if (rest.empty() || static_cast<std::uint8_t>(rest.front()) != name_tag) return {};
  rest.remove_prefix(1);
  std::size_t size = 0;
  for (unsigned shift = 0; !rest.empty(); shift += 7) {
    const auto byte = static_cast<std::uint8_t>(rest.front());
    rest.remove_prefix(1);
    size |= std::size_t{byte & 0x7FU} << shift;
    if (byte < 0x80) break;
  }
  return rest.substr(0, size);
}

v1::PlanDocument packed_plan::document() const {
  v1::PlanDocument whole = head_;
  whole.mutable_steps()->Reserve(static_cast<int>(size()));
  for (std::size_t i = 0; i < size(); ++i) read_step(i, *whole.add_steps());
  return whole;
}

}  // namespace hive
