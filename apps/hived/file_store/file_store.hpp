#pragma once

#include <filesystem>
#include <memory>

#include "actors/context/piece_store.hpp"
#include "config/config.hpp"

namespace hive::apps {

/// The store that the section [files] describes; null for a member of a cluster without one. Touches neither the
/// folder nor the bucket, so a node starts while its store is away. invalid_argument names the setting.
result<std::shared_ptr<piece_store>> open_file_store(const config::node_config& settings);

/// `is_shared`: other users may be the other members, so the umask decides who can read the files. If the folder is on
/// the disk of `data_dir`, the store leaves room there for the database.
std::shared_ptr<piece_store> make_folder_store(const std::filesystem::path& folder, bool is_shared,
                                               std::filesystem::path data_dir);

struct s3_address {
  std::string bucket_url;  // without a slash at the end
  std::string prefix;      // of all keys: empty, or with a slash at the end
  std::string region;
  std::string access_key;
  std::string secret_key;
  std::string trusted_pem;  // empty: the system's bundle
};
std::shared_ptr<piece_store> make_s3_store(s3_address address);

}  // namespace hive::apps
