#pragma once

#include <cstdint>
#include <deque>
#include <string_view>
#include <utility>

#include "base/packed_plan.hpp"
#include "base/result.hpp"

namespace hive::core {

/// The steps of a plan one by one: of a document, or of a packed plan, which never has them all as messages.
class plan_steps {
 public:
  /// What is given by reference must live as long as this.
  explicit plan_steps(v1::PlanDocument& document) : head_(&document), document_(&document) {}
  explicit plan_steps(const packed_plan& packed) : head_(&packed.head()), packed_(&packed) {}
  plan_steps(const v1::PlanDocument& head, packed_plan packed) : head_(&head) {
    packed_ = &versions_.emplace_back(std::move(packed));
  }
  plan_steps(const plan_steps&) = delete;
  plan_steps& operator=(const plan_steps&) = delete;

  /// Its steps are not for use.
  [[nodiscard]] const v1::PlanDocument& head() const { return *head_; }
  [[nodiscard]] std::size_t size() const {
    return packed_ == nullptr ? static_cast<std::size_t>(document_->steps_size()) : packed_->size();
  }
  [[nodiscard]] std::string_view name(std::uint32_t at) const {
    return packed_ == nullptr ? std::string_view{document_->steps(static_cast<int>(at)).name()} : packed_->name(at);
  }

  /// Lives until another one is asked for. What is changed in it stays in a document only.
  v1::PlanStepSpec& step(std::uint32_t at) {
    if (packed_ == nullptr) return *document_->mutable_steps(static_cast<int>(at));
    packed_->read_step(at, unpacked_);
    return unpacked_;
  }

  /// Calls `change(position, step)` for each step until it fails. The changes stay, unless the packed plan is borrowed.
  template <class Change>
  result<void> change_each(const Change& change) {
    packed_plan changed;
    for (std::uint32_t at = 0; at < size(); ++at) {
      v1::PlanStepSpec& one = step(at);
      if (result<void> done = change(at, one); !done) return done;
      if (!versions_.empty()) changed.add(one);
    }
    if (!versions_.empty()) packed_ = &versions_.emplace_back(std::move(changed));
    return {};
  }

  /// Frees the steps as they were before change_each(). Names that were read before that call become invalid.
  void drop_earlier_versions() {
    while (versions_.size() > 1) versions_.pop_front();
  }

 private:
  const v1::PlanDocument* head_;
  v1::PlanDocument* document_ = nullptr;
  const packed_plan* packed_ = nullptr;
  std::deque<packed_plan> versions_;  // of a packed plan that this owns; the last one is `packed_`
  v1::PlanStepSpec unpacked_;
};

}  // namespace hive::core
