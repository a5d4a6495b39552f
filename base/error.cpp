#include "base/error.hpp"

#include <utility>

namespace hive {

call_error::call_error(error cause) : std::runtime_error(to_string(cause)), cause_(std::move(cause)) {}

void throw_call_error(const error& cause) { throw call_error(cause); }

}  // namespace hive
