#pragma once

#include <cstdint>
#include <string>

#include <catch2/catch.hpp>

#include "core/tables/keys.hpp"
#include "core/tables/table.hpp"
#include "hive/v1/plan.pb.h"

/// Makes rows that only earlier releases wrote, and that today's rules must still read.
namespace hive::test {

/// Calls `change` with the record of this id, and stores it again.
template <class Record, class Change>
void rewrite_row(core::table_transaction& tables, core::table where, std::uint64_t id, const Change& change) {
  const auto row = tables.get(where, core::key{}.u64(id));
  Record record;
  REQUIRE((row && record.ParseFromString(std::string{*row})));
  change(record);
  tables.put(where, core::key{}.u64(id), record.SerializeAsString());
}

/// `plan` is a v1::PlanDocument or a v1::PlanSpec.
template <class Plan>
void clear_plan_flags(Plan& plan) {
  plan.clear_is_strict();
  plan.clear_has_guarded_steps();
  plan.clear_has_hermetic_cache();
  plan.clear_has_guarded_inputs();
}

/// Makes a stored plan one from before release 2.0.
inline void make_plan_old(core::table_transaction& tables, std::uint64_t plan) {
  rewrite_row<v1::PlanSpec>(tables, core::table::plan, plan, clear_plan_flags<v1::PlanSpec>);
}

}  // namespace hive::test
