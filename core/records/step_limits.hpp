#pragma once

#include <algorithm>

#include "core/records/limit_table.hpp"

namespace hive::core {

/// What a step asks for while its plan holds `held`: of the plan's own keys, no more than the plan's units. Asking for
/// more could deadlock two plans. cover_step() avoids the cut, but cannot foresee every key that an expression gives.
inline google::protobuf::RepeatedPtrField<v1::LimitUse> limits_within_plan(
    google::protobuf::RepeatedPtrField<v1::LimitUse> asked,
    const google::protobuf::RepeatedPtrField<v1::LimitUse>& held) {
  for (v1::LimitUse& use : asked) {
    if (const std::uint32_t lent = units_held(held, use); lent != 0) use.set_units(std::min(use.units(), lent));
  }
  return asked;
}

}  // namespace hive::core
