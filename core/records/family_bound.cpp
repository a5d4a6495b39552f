#include "core/records/family_rows.hpp"

const std::uint64_t hive::core::family_pending_max = 10'000;
