#pragma once

#include "config/config.hpp"

namespace hive {

/// What get_client() and a worker that was given no connection use: config::find_client_config(). Its log settings are
/// put in force as well, unless the program has set up logging itself.
result<config::client_config> process_settings();

}  // namespace hive
