#pragma once

#include <cstdint>
#include <string_view>

#include "base/packed_plan.hpp"

namespace hive::core {

/// The steps of a plan one by one: of a document, or of a packed plan, which never has them all as messages.
class plan_steps {
 public:
  /// What is given must live as long as this.
  explicit plan_steps(v1::PlanDocument& document) : document_(&document) {}
  explicit plan_steps(const packed_plan& packed) : packed_(&packed) {}

  /// Its steps are not for use.
  [[nodiscard]] const v1::PlanDocument& head() const { return packed_ == nullptr ? *document_ : packed_->head(); }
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

 private:
  v1::PlanDocument* document_ = nullptr;
  const packed_plan* packed_ = nullptr;
  v1::PlanStepSpec unpacked_;
};

}  // namespace hive::core
