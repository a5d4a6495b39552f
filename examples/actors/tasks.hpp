// What the producer and the workers share.
#pragma once

#include <cstdint>

#include <hive/caf.hpp>

struct side {
  int length;
};
struct area {
  std::int64_t size;
};
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(side)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(area)

inline constexpr hive::task<area(side)> square{"shapes.square"};
